import { expect, it } from 'vitest';
import { Keyring } from '../../../lib/engine/crypto/keyring.js';
import { startCluster, VirtualCluster } from '../../support/engine/virtual-cluster.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const keyringOf = (...fills) =>
  Keyring.derive(
    'virtual',
    fills.map(fill => new Uint8Array(32).fill(fill)),
  );

it('a node with a removed key gets no broadcast after 16 s', () => {
  const cluster = startCluster(3, { seed: 6, engine: { keyring: keyringOf(1) } });
  const [outsider, sender, listener] = cluster.nodes;
  for (const node of [sender, listener]) {
    node.engine.setKeyring(cluster.network.now(), keyringOf(2));
    node.afterInput();
  }
  cluster.advance(16_000);
  sender.broadcast(Uint8Array.of(1));
  cluster.advance(5_000);
  expect([outsider.arrivals.length, listener.arrivals.length]).toEqual([0, 1]);
});

it.each([
  [0, true],
  [600, false],
])('members that stall for %i ms at a time probe a silent one within 6 s: %s', async (stallMs, expected) => {
  const cluster = new NodeCluster();
  await cluster.add(4);
  const [silent, ...others] = cluster.instances;
  let hasProbed = false;
  for (let round = 0; round < 20; round++) {
    if (round === 10) silent.stall();
    for (const each of others) each.freeze(stallMs);
    cluster.network.advance(610);
    hasProbed ||= others.some(({ node }) => node.metrics().inquiries > 0);
  }
  expect(hasProbed).toBe(expected);
});

it('a node is ready as soon as its last seed turns out to be a peer', () => {
  const cluster = new VirtualCluster({ seed: 1 });
  const { network } = cluster;
  const [near, far, dead, own] = [1, 2, 3, 4].map(host => ({ address: `10.1.0.${host}`, port: 6969 }));
  const seed = cluster.add({ endpoint: near, seeds: [dead] });
  const send = network.send.bind(network);
  network.listen(far, (from, datagram) =>
    network.schedule(network.now() + 100, () => {
      network.send = (_from, to, reply) => send(far, to, reply);
      seed.inject(from, datagram);
      network.send = send;
    }),
  );
  const { engine } = cluster.add({ endpoint: own, seeds: [near, far] });
  cluster.advance(90);
  expect([engine.members.length, engine.isReady]).toEqual([1, false]);
  cluster.advance(150);
  expect(engine.isReady).toBe(true);
});

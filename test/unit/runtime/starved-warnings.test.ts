import { expect, it } from 'vitest';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const codesOf = ({ warnings }) => warnings.map(line => /\[(GWYH_\w+)]$/.exec(line)[1]);

async function startSeed() {
  const cluster = new NodeCluster();
  const seed = await cluster.start({ peers: [] });
  await cluster.pass(1_000);
  return { cluster, seed };
}

it('does not blame the clock for a Hello that has waited longer than timeLockMs', async () => {
  const { cluster, seed } = await startSeed();
  seed.freeze(70_000);
  await cluster.start();
  expect(await cluster.until(() => cluster.isWhole)).toBe(true);
  expect(seed.node.metrics()['drop.handshake.clock_skew']).toBeGreaterThan(0);
  expect(codesOf(seed)).not.toContain('GWYH_CLUSTER_CLOCK_SKEW');
});

it.each([-70_000, 70_000])('reports a clock that is off by %i ms, also after a stall', async skewMs => {
  const { cluster, seed } = await startSeed();
  seed.freeze(30_000);
  const { instance, options } = cluster.prepare();
  instance.network.wallClock = () => cluster.network.wallClock() + skewMs;
  await cluster.start(options);
  await cluster.pass(60_000);
  expect(codesOf(seed)).toContain('GWYH_CLUSTER_CLOCK_SKEW');
});

it('does not blame the keys for packets of a session that it has discarded', async () => {
  const { cluster, seed } = await startSeed();
  const { network } = cluster;
  const sent = [];
  network.onDatagram = (from, _to, datagram) => from.address === seed.host || sent.push(Buffer.from(datagram));
  network.conditions = () => ({ loss: sent.length > 2 ? 1 : 0 });
  const { endpoint } = await cluster.start();
  await cluster.pass(1_000);
  // A packet after the handshake arrives once the seed has given the session up, as from the queue of a starved process.
  const packet = sent.slice(2).find(({ length }) => length >= 100);
  for (let i = 0; i < 2; i++) {
    await cluster.pass(12_000);
    const { conditions } = network;
    network.conditions = () => ({});
    network.send(endpoint, seed.endpoint, packet);
    network.conditions = conditions;
  }
  await cluster.pass(100);
  expect(seed.node.metrics()['drop.handshake.undecryptable']).toBe(2);
  expect(codesOf(seed)).not.toContain('GWYH_CLUSTER_KEY_MISMATCH');
});

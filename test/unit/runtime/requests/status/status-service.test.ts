import { expect, it } from 'vitest';
import { GWYH_VISITOR, GwyhInspector, GwyhNode, GwyhTimeoutError } from '../../../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../../../lib/testing/index.js';

const [OLD, NEW] = ['ab', 'cd'].map(byte => `hex:${byte.repeat(32)}`);
const logger = { log() {}, warn() {}, error() {} };

async function startCluster(size, options = {}, network = new VirtualNetwork()) {
  const shared = { network, logger, keys: [OLD], peers: '10.0.0.1', ...options };
  const nodes = Array.from({ length: size }, (_, i) => new GwyhNode({ ...shared, bind: `10.0.0.${i + 1}` }));
  for (const node of nodes) await node.start();
  await network.run(3_000);
  const settle = async promise => {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => (isSettled = true));
    await network.runUntil(() => isSettled, 60_000);
    return promise;
  };
  return { network, nodes, settle, inspector: new GwyhInspector(nodes[0]) };
}

it('reports links, settings and current fingerprints within the smallest message limit, and no keys', async () => {
  const { nodes, settle, inspector } = await startCluster(3, { maxMessageBytes: 1_024 });
  const before = await settle(inspector.status(nodes[1].id));
  expect(before).toMatchObject({ seeds: ['10.0.0.1:6969'], settings: { maxMessageBytes: 1_024 } });
  expect(before.links).toHaveLength(2);
  await nodes[1].rotateKeys([OLD, NEW]);
  const after = await settle(inspector.status(nodes[1].id));
  expect(after.keyFingerprints).toEqual([...before.keyFingerprints, expect.stringMatching(/^[0-9a-f]{8}$/)]);
  expect(JSON.stringify(after)).not.toMatch(/abababab|cdcdcdcd/);
});

it('reports why and when it last missed events', async () => {
  const { network, nodes, settle, inspector } = await startCluster(1, { maxMessageBytes: 1_024 });
  const sender = new GwyhNode({ network, logger, keys: [OLD], peers: '10.0.0.1', bind: '10.0.0.2' });
  nodes[0].onBroadcast(() => {});
  await sender.start();
  await network.run(1_000);
  const before = await settle(inspector.status(nodes[0].id));
  expect(before.lastMissed).toBeUndefined();
  await settle(sender.broadcast(new Uint8Array(5_000)));
  await network.run(20_000);
  const { lastMissed } = await settle(inspector.status(nodes[0].id));
  expect(lastMissed).toEqual({ reason: 'too_large', at: expect.closeTo(before.clock, -4) });
});

it('records the path of a probe, which the application does not see', async () => {
  const { network, nodes, settle, inspector } = await startCluster(6, { subscriptions: 1 });
  const seen = [];
  for (const node of nodes) node.onBroadcast(payload => seen.push(payload));
  const id = await settle(inspector.probe(nodes[1].id));
  await network.run(500);
  const statuses = new Map();
  for (const node of nodes) statuses.set(node.id, await settle(inspector.status(node.id)));
  const reached = [...statuses.values()].filter(({ probes }) => probes[0]?.id === id);
  expect(reached).toHaveLength(5);
  for (const { links, probes } of reached) {
    const [{ hops, receivedFrom }] = probes;
    expect(links.map(link => link.id)).toContain(receivedFrom);
    expect(hops).toBe(receivedFrom === nodes[1].id ? 1 : statuses.get(receivedFrom).probes[0].hops + 1);
  }
  expect(seen).toEqual([]);
});

it.each([
  [1_200, 'ok'],
  [1_199, 'narrow'],
  [900, 'narrow'],
  [0, 'unreachable'],
])('finds a path that carries %i bytes %s', async (maxBytes, state) => {
  let limited;
  const paths = {
    arrival: (from, to, bytes, now) => (`${from},${to}` === limited && bytes > maxBytes ? Infinity : now + 1),
    received: (_host, _bytes, now) => now,
  };
  const { network, nodes, settle, inspector } = await startCluster(3, {}, new VirtualNetwork({ paths }));
  limited = nodes
    .slice(1)
    .map(node => network.numberOf(node.address))
    .join();
  expect(await settle(inspector.checkPath(nodes[1].id, nodes[2].id))).toBe(state);
});

it('times out on a member that does not answer', async () => {
  const { network, nodes, settle, inspector } = await startCluster(3);
  // Any other member would relay the request.
  for (const other of [nodes[0], nodes[2]]) network.block(other.address, nodes[1].address);
  await expect(settle(inspector.status(nodes[1].id))).rejects.toThrow(GwyhTimeoutError);
});

it.each([true, false])('does not make requestAll() wait for a silent visitor (advertised: %s)', async advertised => {
  const { network, nodes, settle } = await startCluster(2);
  nodes[1].serve('a', () => Uint8Array.of(1));
  const visitor = new GwyhNode({
    network,
    logger,
    keys: [OLD],
    peers: '10.0.0.1',
    bind: '10.0.1.1',
    zone: GWYH_VISITOR,
  });
  await settle(visitor.ready());
  network.block(visitor.address, nodes[0].address);
  const start = network.now();
  const results = await settle(nodes[0].requestAll('a', new Uint8Array(), { advertised, includeSelf: false }));
  expect(results.map(({ member }) => member.id)).toEqual([nodes[1].id]);
  expect(network.now() - start).toBeLessThan(100);
});

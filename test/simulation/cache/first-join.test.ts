import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GWYH_VISITOR, GwyhInspector } from '../../../lib/runtime/index.js';
import { announceNoInterest } from '../../support/nodes/gossip-only.js';
import { bytes, NodeCluster } from '../../support/nodes/node-cluster.js';

const LOSSY = { latencyMs: 5, jitterMs: 5, loss: 0.3 };

/** A reader that cannot reach its seeds yet, and holds a value that one of them has invalidated. */
async function startOutside(seed, visit, setUpSeed = _node => {}) {
  const cluster = new NodeCluster(seed);
  const [writer] = await cluster.add(2, setUpSeed);
  const { node: reader, host } = cluster.createInstance();
  const visitor = cluster.createInstance({ zone: GWYH_VISITOR, peers: host });
  cluster.network.partition([host, visitor.host]);
  const cache = new GwyhCache(reader, { ttlMs: Infinity });
  await reader.start();
  await cache.wrap('a', () => 'old');
  await new GwyhCache(writer).invalidate('a');
  await cluster.pass(3_000);
  const isVisited = visit !== 'no visit';
  if (isVisited) await visitor.node.start();
  expect(await cluster.until(() => reader.isReady, 10_000)).toBe(isVisited);
  if (visit === 'an earlier visit') visitor.close();
  await cluster.pass(1_000);
  return { cluster, writer, reader, cache };
}

const statusOf = async (cluster, node) => (await cluster.outcome(new GwyhInspector(node).status(node.id))).caches[0];

describe.each(['no visit', 'an earlier visit', 'a running visit'])('the first join of a cache, with %s', visit => {
  it('is not followed by a flush for invalidations from before it', async () => {
    const { cluster, writer, reader, cache } = await startOutside(1, visit);
    reader.serve('ask', request => request.end());
    cluster.network.heal();
    expect(await cluster.until(() => cache.stats().flushes > 0)).toBe(true);
    await cluster.pass(1_000);
    await cache.wrap('b', () => 'new');
    await cluster.outcome(writer.request('ask', bytes()));
    expect(await statusOf(cluster, reader)).toMatchObject({ state: 'current' });
    await cluster.pass(40_000);
    expect([cache.has('a'), cache.has('b')]).toEqual([false, true]);
  });
});

const broadcast = writer => writer.broadcast(bytes());
const request = (writer, reader) => writer.request('ask', bytes(), { member: reader.id });

it.each([
  ['a gossiped event', broadcast, announceNoInterest],
  ['a direct event', broadcast, undefined],
  ['a request', request, undefined],
])('hides old values from %s that arrives after a visit and before the first join', async (_way, send, setUpSeed) => {
  const reads = [];
  for (let seed = 1; seed <= 12; seed++) {
    const { cluster, writer, reader, cache } = await startOutside(seed, 'an earlier visit', setUpSeed);
    const read = () => reads.push({ isEarly: !reader.isReady, isStale: cache.has('a') });
    reader.onBroadcast(read);
    reader.serve('ask', read);
    // Only lost packets let a message come before the join.
    cluster.network.conditions = () => LOSSY;
    cluster.network.heal();
    while (!reader.isReady) {
      send(writer, reader).catch(() => undefined);
      await cluster.network.run(reader.members().length > 0 ? 5 : 50);
    }
  }
  expect(reads.some(({ isEarly }) => isEarly)).toBe(true);
  expect(reads.filter(({ isStale }) => isStale)).toHaveLength(0);
});

it.each([{ zone: GWYH_VISITOR }, { tags: { [GWYH_VISITOR]: 'emit' } }])(
  'keeps a lone cache current when a visitor with %j gossips an event',
  async options => {
    const cluster = new NodeCluster(1);
    const [node] = await cluster.add(1, announceNoInterest);
    const cache = new GwyhCache(node);
    const found = [];
    node.onBroadcast(() => found.push(cache.has('a')));
    await cache.wrap('a', () => 1);
    const visitor = await cluster.start(options);
    void visitor.node.broadcast(bytes('at once'));
    await cluster.pass(6_000);
    await visitor.node.broadcast(bytes('later'));
    await cluster.pass(1_000);
    expect(found).toEqual([true, true]);
    expect(await statusOf(cluster, node)).toMatchObject({ state: 'current' });
  },
);

it('still awaits the first join after a member has turned out to be a visitor', async () => {
  const { cluster, reader, cache } = await startOutside(1, 'a running visit');
  // The node is ready already, so it meets this one before its tag.
  const tagged = cluster.createInstance({ tags: { [GWYH_VISITOR]: 'watch' }, peers: reader.address.address });
  cluster.network.partition(cluster.instances.slice(2).map(({ host }) => host));
  await tagged.node.start();
  await cluster.pass(3_000);
  const confirmed = await cluster.outcome(cache.invalidate('b', { confirm: true }));
  expect.soft(confirmed).toMatchObject({ name: 'GwyhUnconfirmedError' });
  await cache.wrap('a', () => 'old');
  cluster.network.heal();
  expect(await cluster.until(() => cluster.isWhole)).toBe(true);
  expect(cache.has('a')).toBe(false);
  expect(await cluster.outcome(cache.invalidate('b', { confirm: true }))).toBeUndefined();
});

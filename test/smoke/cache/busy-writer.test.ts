import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { holdChannelMessages } from '../../support/nodes/late-channels.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

function invalidateMany(cache, count) {
  for (let i = 0; i < count; i++) void cache.invalidate(`product:${i}`.padEnd(44));
}

it.each([
  ['without a cache', false, 0, 60],
  ['with a cache', true, 200, 320],
])('after 500 invalidations, a request to a member %s grows little', async (_, hasCache, least, most) => {
  const cluster = new NodeCluster(1);
  const [from, to] = await cluster.add(2, node => node.serve('ask', request => request.end()));
  const [cache] = (hasCache ? [from, to] : [from]).map(node => new GwyhCache(node));
  async function measure() {
    await cluster.pass(500);
    let largest = 0;
    cluster.network.onDatagram = (_from, _to, { length }) => (largest = Math.max(largest, length));
    await cluster.outcome(from.request('ask', new Uint8Array(300), { member: to.id }));
    return largest;
  }
  await measure();
  const quiet = await measure();
  invalidateMany(cache, 500);
  const added = (await measure()) - quiet;
  expect(added).toBeGreaterThan(least);
  expect(added).toBeLessThan(most);
});

it('handlers load only the changed key while their invalidations always come late', async () => {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 1, jitterMs: 0.5 } });
  const caches = [];
  const [from, to] = await cluster.add(2, node => caches.push(new GwyhCache(node)));
  const [writer, reader] = caches;
  const late = holdChannelMessages(to);
  const counts = { handled: 0, hidden: 0, stale: 0, needlessLoads: 0 };
  let version = 0;
  await reader.wrap('unchanged', () => 0);
  to.serve('ask', async request => {
    const written = Number(text(request.payload));
    if (!reader.has('unchanged')) counts.hidden++;
    const reads = [reader.wrap('changed', () => version), reader.wrap('unchanged', () => counts.needlessLoads++)];
    if ((await Promise.all(reads))[0] < written) counts.stale++;
    counts.handled++;
    request.end();
  });
  await cluster.pass(500);
  for (version = 1; version <= 100; version++) {
    void writer.invalidate('changed');
    invalidateMany(writer, 9);
    void from.request('ask', bytes(version));
    await cluster.network.run(5);
    if (version > 4) late.release(10);
  }
  late.release();
  await cluster.pass(100);
  expect(counts).toEqual({ handled: 100, hidden: 100, stale: 0, needlessLoads: 0 });
});

it.each([
  ['joins', false],
  ['is created on a running node', true],
])('a cache that %s beside a busy writer does not await earlier invalidations', async (_, isLate) => {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 5, jitterMs: 1 } });
  const caches = [];
  const [from] = await cluster.add(2, node => caches.push(new GwyhCache(node)));
  const to = cluster.create();
  to.serve('ask', request => request.end());
  let cache;
  for (let i = 0; i < 150; i++) {
    invalidateMany(caches[0], 6);
    if (i === (isLate ? 80 : 10)) cache = new GwyhCache(to);
    if (i === 10) await to.start();
    if (to.isReady) from.request('ask', bytes(), { member: to.id }).catch(() => undefined);
    await cluster.network.run(5);
  }
  await cluster.pass(35_000, 5_000);
  expect(cache.stats().flushes).toBe(isLate ? 0 : 1);
});

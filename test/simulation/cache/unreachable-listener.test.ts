import { expect, it, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

it.each([
  ['is calm', -Infinity],
  ['is congested elsewhere', Infinity],
])('a cache that only gossip reaches is never stale for 15 s, if the writer %s', async (_, congestedAt) => {
  disableRelays();
  const cluster = new NodeCluster(1);
  const caches = [];
  const [writer] = await cluster.add(5, node => caches.push(new GwyhCache(node, { ttlMs: Infinity })));
  writer['engine'].context.pressure.congestedAt = congestedAt;
  cluster.cut(cluster.instances[0], cluster.instances[4]);
  for (const key of ['a', 'b', 'c']) {
    await caches[4].wrap(key, () => 'old');
    expect(caches[4].has(key)).toBe(true);
    await caches[0].invalidate(key);
    await cluster.pass(15_000, 50);
    expect(caches[4].has(key)).toBe(false);
  }
  expect(caches.slice(1, 4).map(cache => cache.stats().flushes)).toEqual([1, 1, 1]);
});

async function startCaches() {
  disableRelays();
  const cluster = new NodeCluster(1);
  const caches = [];
  const [writer] = await cluster.add(5, node => caches.push(new GwyhCache(node, { ttlMs: Infinity })));
  return { cluster, caches, writer };
}

it('a cache is not stale for 15 s if congestion begins while the writer still tries relays', async () => {
  const { cluster, caches, writer } = await startCaches();
  const { unicast } = writer['engine'];
  unicast.canRelay = () => true;
  cluster.cut(cluster.instances[0], cluster.instances[4]);
  await caches[4].wrap('a', () => 'old');
  await caches[0].invalidate('a');
  await cluster.pass(9_000, 50);
  expect(caches[4].has('a')).toBe(true);
  writer['engine'].context.pressure.congestedAt = Infinity;
  await cluster.pass(6_000, 50);
  expect(caches[4].has('a')).toBe(false);
});

it('a cache is not stale for 15 s if a congested writer learns of it only after an invalidation', async () => {
  const { cluster, caches, writer } = await startCaches();
  writer['engine'].context.pressure.congestedAt = Infinity;
  const { audiences } = writer['running'].messaging.events.sender;
  await caches[0].invalidate('b');
  await cluster.pass(100, 50);
  const news = [];
  const [memberChanged, profileChanged] = ['memberChanged', 'profileChanged'].map(name =>
    vi.spyOn(audiences, name).mockImplementation((...args) => void news.push([name, args])),
  );
  const [newcomer] = await cluster.add(1, node => caches.push(new GwyhCache(node, { ttlMs: Infinity })));
  await cluster.pass(1_000, 50);
  cluster.cut(cluster.instances[0], cluster.instances[5]);
  await caches[5].wrap('a', () => 'old');
  await caches[0].invalidate('a');
  await cluster.pass(100, 50);
  expect(audiences.get(newcomer.id)).toBeUndefined();
  for (const spy of [memberChanged, profileChanged]) spy.mockRestore();
  for (const [name, args] of news) audiences[name](...args);
  expect(caches[5].has('a')).toBe(true);
  await cluster.pass(14_900, 50);
  expect(caches[5].has('a')).toBe(false);
});

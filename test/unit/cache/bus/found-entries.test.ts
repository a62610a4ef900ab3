import { beforeEach, expect, it } from 'vitest';
import { RemoteCaches } from '../../../../lib/cache/bus/tool-requests.js';
import { GwyhCache, GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { startLab, times } from '../cache-lab.js';

let clock, node, cache, find;
beforeEach(async () => {
  const lab = await startLab();
  ({ clock, node } = lab);
  cache = new GwyhCache(node, { ttlMs: Infinity });
  const remote = new RemoteCaches(lab.nodes[1], node.id, 1_000);
  find = (kind = 'key') => lab.cluster.outcome(remote.find({ kind, name: 'k', namespace: [] }));
});

it('a key is counted in all caches, and described for ten', async () => {
  await Promise.all(times(11, () => new GwyhCache(node, { ttlMs: Infinity }).wrap('k', () => 1)));
  clock.advance(250.2);
  const { count, entries } = await find();
  expect([count, entries]).toEqual([
    11,
    times(10, () => ({ type: 'GwyhCache', ageMs: 250, tags: [], keysRead: [], omitted: 0 })),
  ]);
});

it('a tag is only counted, and not in Keyv stores', async () => {
  for (const each of [cache, new GwyhCache(node)])
    for (const key of 'abc') await each.wrap(key, () => 1, { tags: ['k'] });
  await new GwyhKeyvStore(node).set('k', 1);
  expect(await find('tag')).toMatchObject({ count: 6, entries: [] });
});

it('an entry lists 50 distinct tags and keys, and counts the rest', async () => {
  const load = () => Promise.all(times(53, i => cache.wrap(String(i), () => i, { tags: ['0'] })));
  await cache.wrap('k', load, { tags: times(52, String), ttlMs: 10 });
  clock.advance(0.4);
  const listed = times(50, String);
  expect((await find()).entries).toMatchObject([{ tags: listed, keysRead: listed, omitted: 5, expiresInMs: 10 }]);
});

it('five other namespaces with exactly that name are suggested', async () => {
  for (let i = 5; i >= 0; i--) await cache.namespace(String(i)).wrap('k', () => 1);
  await cache.namespace('x').wrap('book', () => 1);
  await cache.wrap('k', () => 1);
  expect((await find()).otherNamespaces).toEqual(times(5, i => [String(i)]));
});

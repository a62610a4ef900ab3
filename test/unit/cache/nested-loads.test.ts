import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { gate, startLoad, startPair } from '../../support/nodes/cache-cluster.js';

const price = (cache, value = 'old') => cache.namespace('shop').wrap('price', () => value, { tags: () => ['prices'] });
const page = (cache, value) => cache.wrap('page', () => cache.wrap('box', () => price(cache, value)));

const INVALIDATIONS = [['invalidate', 'price'], ['invalidateTag', 'prices'], ['clear']];
const FILLS = {
  'a load': cache => page(cache),
  'a hit': cache => price(cache).then(() => page(cache)),
  'a shared load': cache => Promise.all([price(cache), page(cache)]),
  'a load in a transaction': cache => cache.transaction(() => page(cache)),
  'a hit in a transaction': cache => cache.transaction(() => price(cache).then(() => page(cache))),
  "its loader's transaction": cache => cache.wrap('page', () => cache.transaction(() => price(cache))),
};

it.each(Object.keys(FILLS))('an entry goes with one that it has read through %s', async name => {
  const { a, b, settle } = await startPair();
  for (const [method, ...args] of INVALIDATIONS) {
    await FILLS[name](a);
    await Promise.all([a.invalidate('price'), a.namespace('shop').invalidateTag('price')]);
    expect(a.has('page')).toBe(true);
    await b.namespace('shop')[method](...args);
    await settle();
    expect(a.stats().entries).toBe(0);
  }
});

it('an inner entry stays when the outer one is invalidated', async () => {
  const { a } = await startPair();
  await page(a);
  await a.invalidate('page');
  expect(await page(a, 'unused')).toBe('old');
});

it('an entry goes with an inner key that has been evicted, or belongs to a second cache', async () => {
  const { a, instances } = await startPair();
  const second = new GwyhCache(instances[0].node, { maxEntries: 1 });
  await a.wrap('page', () => page(second));
  await second.namespace('shop').invalidate('price');
  expect([a.has('page'), second.has('page')]).toEqual([false, false]);
});

it.each(INVALIDATIONS)('an outer load reaches no reader that comes after an inner %s()', async (method, ...args) => {
  const { a } = await startPair();
  await price(a);
  const end = gate();
  const first = a.wrap('page', () => price(a).finally(() => end.promise));
  await a.namespace('shop')[method](...args);
  const later = page(a, 'new');
  end.open();
  expect([await first, await later, await page(a, 'unused')]).toEqual(['old', 'new', 'new']);
});

it.each([
  ['found nothing', () => undefined],
  ['failed', () => Promise.reject(new Error('not found'))],
])('an entry goes with any tag if an inner load with computed tags %s', async (_name, loader) => {
  const { a } = await startPair();
  await a.wrap('page', () => Promise.allSettled([a.wrap('user', loader, { tags: user => [user.id] })]));
  await a.invalidate('other');
  expect(a.has('page')).toBe(true);
  await a.invalidateTag('7');
  expect(a.has('page')).toBe(false);
});

it('a fallback goes with the key that its loader has stopped waiting for', async () => {
  const { a } = await startPair();
  await a.wrap('page', () => startLoad(a, 'slow').then(() => 'fallback'));
  await a.invalidate('slow');
  expect(a.has('page')).toBe(false);
});

it('an entry lasts no longer than an inner value whose source may have lagged', async () => {
  const { a, network } = await startPair();
  await a.invalidate('price');
  await a.wrap('page', () => a.wrap('price', () => 'old', { sourceLagMs: 500 }));
  expect(a.has('page')).toBe(true);
  network.advance(500);
  expect(a.has('page')).toBe(false);
});

it.each([
  [9_000, true],
  [10_001, false],
])('an entry that has inherited %i tags survives an unrelated invalidation: %s', async (length, survives) => {
  const { a } = await startPair();
  const tags = Array.from({ length }, (_, i) => `${i}`);
  const fill = () => a.wrap('page', () => a.wrap('list', () => 1, { tags }));
  await fill();
  await a.invalidate('other');
  expect(a.has('page')).toBe(survives);
  await fill();
  await a.invalidateTag('5');
  expect(a.has('page')).toBe(false);
});

it('a loader that invalidates a key and then reads it is cached', async () => {
  const { a } = await startPair();
  await a.wrap('page', () =>
    a
      .namespace('shop')
      .invalidate('price')
      .then(() => price(a)),
  );
  expect(a.has('page')).toBe(true);
});

it("an entry is not stored if its loader's snapshot is older than an inner invalidation", async () => {
  const { a, b, settle } = await startPair();
  await a.wrap('page', () =>
    a.transaction(() =>
      b
        .namespace('shop')
        .invalidate('price')
        .then(settle)
        .then(() => price(a)),
    ),
  );
  expect(a.has('page')).toBe(false);
});

it("entries whose inherited tags exceed the cache's budget go with any invalidation", async () => {
  const { a } = await startPair();
  const tags = Array.from({ length: 9_000 }, (_, i) => `${i}`);
  const fill = i => a.wrap(`page:${i}`, () => a.wrap('list', () => 1, { tags }));
  for (let i = 0; i < 30; i++) await fill(i);
  await a.invalidate('page:0');
  expect([a.has('page:25'), a.has('page:26')]).toEqual([true, false]);
  await fill(26);
  await a.invalidate('other');
  expect(a.has('page:26')).toBe(true);
});

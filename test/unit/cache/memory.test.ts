import { getHeapStatistics } from 'node:v8';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ExpiringTable, releaseTime } from '../../../lib/cache/base/expiring-table.js';
import { TaggedTable } from '../../../lib/cache/base/tagged-table.js';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { readThrough, startCaches, startPair } from '../../support/nodes/cache-cluster.js';

it('expired rows are released a few hundred at a time', () => {
  const table = new ExpiringTable({ maxEntries: Infinity, node: {}, now: () => 1 });
  for (let i = 0; i < 1_400; i++) table.set(`${i}`, { tags: [], releaseAt: 0 });
  table.sweep();
  expect(table.size).toBe(900);
  table.set('700', { tags: [], releaseAt: 2 });
  table.sweep();
  table.sweep();
  expect([...table.ids('key')]).toEqual(['700']);
});

const MANY = Array.from({ length: 3_500 }, (_, i) => `${i}`);

it('a tag that is dropped again during its release also drops the newer entries', async () => {
  const { a } = await startPair();
  for (const key of MANY) await a.wrap(key, () => 'old', { tags: ['t'] });
  void a.invalidateTag('t');
  await a.wrap('3000', () => 'newer', { tags: ['t'] });
  void a.invalidateTag('t');
  expect([a.stats().entries > 2_000, MANY.filter(key => a.has(key))]).toEqual([true, []]);
});

it('the entries of a cleared GwyhKeyvStore are all hidden at once, and released in steps', async () => {
  const { caches } = await startCaches(2, node => new GwyhKeyvStore(node), { service: 'shop' });
  const [store] = caches;
  for (const key of MANY) await store.set(key, 'old', 0);
  void store.clear();
  expect(store.entries.shared.stats().entries).toBeGreaterThan(2_000);
  await store.set('3000', 'new', 0);
  expect(await store.hasMany(['3000', '3001', '3499'])).toEqual([true, false, false]);
  await vi.waitUntil(() => store.entries.shared.stats().entries <= 1, 10_000);
  expect([await store.get('3000'), store.entries.shared.stats().invalidated]).toEqual(['new', MANY.length]);
});

it('lifetimes of up to a day share a few hundred release times, none of them early', () => {
  const expiries = Array.from({ length: 86_400 }, (_, second) => second * 1_000);
  const times = expiries.map(at => releaseTime(0, at));
  expect(expiries.filter((at, i) => times[i] < at || times[i] > at + Math.max(256, at / 16))).toEqual([]);
  expect(new Set(times).size).toBeLessThan(300);
});

it('a table gives up the memory of a burst once it is empty', () => {
  const table = new TaggedTable(Infinity);
  const { rows } = table;
  for (let i = 0; i < 1_000; i++) table.set(`${i}`, { tags: ['t'] });
  expect(table.dropWhere(() => true)).toBe(1_000);
  expect(table.rows === rows).toBe(false);
});

const MIB = 2 ** 20;

function limitContainer(bytes) {
  const spy = vi.spyOn(process, 'constrainedMemory').mockReturnValue(bytes);
  onTestFinished(() => spy.mockRestore());
}

it.each([
  [undefined, 10],
  [Infinity, 20],
])('in a container of 8 MiB, both caches with a maxBytes of %s keep %i values of 100 kB', async (maxBytes, kept) => {
  limitContainer(8 * MIB);
  const { a, deployment, warnings } = await startPair({ maxBytes });
  const store = new GwyhKeyvStore((await deployment.start({ service: 'shop', peers: [] })).node, { maxBytes });
  const keys = Array.from({ length: 20 }, (_, i) => `${i}`);
  const value = 'x'.repeat(100_000);
  for (const key of keys) await Promise.all([a.wrap(key, () => value), readThrough(store, key, () => value)]);
  expect([a.stats().entries, (await store.hasMany(keys)).filter(Boolean).length, warnings]).toEqual([kept, kept, []]);
});

it.each([0, 2 ** 64])("with a container's limit of %d, a value may take an eighth of the heap's", async limit => {
  limitContainer(limit);
  const { a } = await startPair({ sizeOf: bytes => bytes });
  const eighth = Math.floor(getHeapStatistics().heap_size_limit / 8);
  for (const bytes of [eighth, eighth + 1]) await a.wrap(`${bytes}`, () => bytes);
  expect([a.has(`${eighth}`), a.has(`${eighth + 1}`)]).toEqual([true, false]);
});

it('a shared value that refuses inspection is cached', async () => {
  const { a } = await startPair({ copy: false });
  await a.wrap('k', () => ({ client: new Proxy(new (class {})(), { ownKeys: () => JSON.parse('{') }) }));
  expect(a.has('k')).toBe(true);
});

const endless = (collection, item) =>
  Object.assign(collection, {
    *[Symbol.iterator]() {
      for (let count = 0; count < 1_000; count++) yield item();
      throw new Error('The value was read far beyond the limit.');
    },
  });

function wideObject() {
  let reads = 0;
  const getOwnPropertyDescriptor = (object, name) => {
    // Listing the names reads each once.
    if (++reads > 3_000) throw new Error('The value was read far beyond the limit.');
    return Object.getOwnPropertyDescriptor(object, name);
  };
  return new Proxy(Object.assign(new (class {})(), Array(2_000).fill(1)), { getOwnPropertyDescriptor });
}

it.each([
  ['array', () => endless([], () => ({}))],
  ['Set', () => endless(new Set(), () => 1)],
  ['Map', () => endless(new Map(), () => [1, 'a'])],
  ['object', wideObject],
])('measuring a huge %s stops near maxBytes', async (_name, create) => {
  const { a, warnings } = await startPair({ maxBytes: 1_000 });
  await a.wrap('k', create);
  expect(warnings).toEqual([expect.stringContaining('more than 1000 bytes')]);
});

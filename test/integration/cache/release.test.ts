import { afterEach, expect, it, vi } from 'vitest';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { startPair } from '../../support/nodes/cache-cluster.js';

const MANY = Array.from({ length: 3_500 }, (_, i) => `${i}`);

afterEach(() => vi.useRealTimers());

it('both caches release expired values that nobody reads, and keep the others', async () => {
  const { a, deployment } = await startPair({ ttlMs: 100 });
  const store = new GwyhKeyvStore((await deployment.start({ service: 'shop', peers: [] })).node);
  vi.useFakeTimers({ toFake: ['Date', 'performance'] });
  await a.wrap('stale', () => 1, { staleMs: '1m' });
  for (let i = 0; i < 2_500; i++) await Promise.all([a.wrap(`${i}`, () => 1), store.set(`${i}`, 1, 100)]);
  await store.set('0', 2, 60_000);
  vi.advanceTimersByTime(500);
  await vi.waitUntil(() => a.stats().entries + store.entries.shared.stats().entries <= 2, 10_000);
  expect([a.has('stale'), await store.get('0'), a.stats().evictions]).toEqual([true, 2, 0]);
});

it.each([
  ['a tag', tenant => tenant.invalidateTag('t')],
  ['two tags', tenant => tenant.invalidateTag(['t', 'u'])],
  ['a key that they have read', tenant => tenant.invalidate('inner')],
  ['a namespace', tenant => tenant.clear()],
])('the entries of %s are all hidden at once, and released in steps', async (_name, drop) => {
  const { a } = await startPair();
  const tenant = a.namespace('tenant');
  const inner = () => tenant.wrap('inner', () => 'old', { tags: ['t'] });
  for (const key of MANY) await tenant.wrap(key, inner, { tags: ['u'] });
  await a.wrap('other', () => 1);
  const dropping = drop(tenant);
  expect([a.stats().entries > 2_000, MANY.filter(key => tenant.has(key))]).toEqual([true, []]);
  // The release spares a newer entry, and a second drop does not.
  for (const key of ['3000', '3001']) expect(await tenant.wrap(key, () => 'new', { tags: ['u', key] })).toBe('new');
  await Promise.all([dropping, tenant.invalidateTag('3001')]);
  await vi.waitUntil(() => a.stats().entries <= 2, 10_000);
  expect([a.has('other'), tenant.has('3000'), a.stats().invalidated]).toEqual([true, true, MANY.length + 2]);
});

it('dropped entries make room before a valid one is evicted', async () => {
  const { a } = await startPair({ maxEntries: MANY.length + 1 });
  await a.wrap('oldest', () => 1);
  for (const key of MANY) await a.wrap(key, () => 1, { tags: ['t'] });
  void a.invalidateTag('t');
  for (const key of MANY) await a.wrap(`new ${key}`, () => 1);
  expect([a.has('oldest'), a.stats().evictions]).toEqual([true, 0]);
});

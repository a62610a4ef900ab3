import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';
import { afterEach, expect, it, vi } from 'vitest';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { startCaches, startLoad } from './cache-cluster.js';

async function start() {
  const cluster = await startCaches(2, node => createCache({ stores: [new Keyv(new GwyhKeyvStore(node))] }));
  vi.useFakeTimers({ toFake: ['Date', 'performance'] });
  return { ...cluster, a: cluster.caches[0], b: cluster.caches[1] };
}
const WRITES = [['del', 'k'], ['mdel', ['k']], ['set', 'k', 'new'], ['mset', [{ key: 'k', value: 'new' }]], ['clear']];

afterEach(() => vi.useRealTimers());

it.each(WRITES)('%s() drops the copies and running fills of other instances', async (method, ...args) => {
  const { a, b, settle } = await start();
  await b.set('k', 'old');
  await a[method](...args);
  await settle();
  const finish = await startLoad(b, 'k');
  await a[method](...args);
  await settle();
  await finish('old');
  expect(await b.wrap('k', () => 'new')).toBe('new');
  expect(await b.get('k')).toBe('new');
});

it('overlapping fills of one value keep each other, and expire separately', async () => {
  const { a, b, settle } = await start();
  const finish = await startLoad(b, 'k', 5_000);
  await a.wrap('k', () => 'same', 1_000);
  await settle();
  await finish('same');
  await settle();
  expect(await a.get('k')).toBe('same');
  vi.advanceTimersByTime(1_001);
  expect(await a.get('k')).toBeUndefined();
  await settle();
  expect(await b.get('k')).toBe('same');
});

it("does not take a value's own expires field for Keyv's", async () => {
  const { a, b, settle } = await start();
  await b.set('k', { id: 1, expires: 1 });
  expect(await b.get('k')).toEqual({ id: 1, expires: 1 });
  await a.set('k', { id: 1, expires: 2 });
  await settle();
  expect(await b.get('k')).toBeUndefined();
});

it('overtaken fills on two instances do not vouch for each other', async () => {
  const { a, b, settle } = await start();
  const loads = [await startLoad(a, 'k'), await startLoad(b, 'k')];
  await a.del('k');
  for (const finish of loads) {
    await settle();
    await finish('old');
  }
  expect([await a.get('k'), await b.get('k')]).toEqual([undefined, undefined]);
});

it('caches a busy key again while an overtaken fill is open, and still refuses that fill', async () => {
  const { a, b, caches, settle } = await start();
  for (const cache of caches) await cache.get('k');
  await a.del('k');
  for (const cache of [a, b, a, b]) {
    await settle();
    await cache.wrap('k', () => 'new');
  }
  expect([await a.get('k'), await b.get('k')]).toEqual(['new', 'new']);
  await b.set('k', 'old');
  expect(await b.get('k')).toBeUndefined();
});

it('forgets misses that no set follows', async () => {
  const { a } = await start();
  for (let i = 0; i < 5; i++) await a.get('k');
  await a.del('k');
  vi.advanceTimersByTime(60_000);
  await a.set('k', 'new');
  expect(await a.get('k')).toBe('new');
});

it('flushes after a long outage', async () => {
  const { a, b, deployment, network, instances } = await start();
  await b.set('k', 'old');
  network.partition([instances[1].host]);
  await a.del('k');
  await deployment.pass(60_000);
  expect(await b.get('k')).toBe('old');
  network.heal();
  await deployment.pass(15_000);
  expect(await b.get('k')).toBeUndefined();
});

it('still invalidates after disconnect()', async () => {
  const { a, b, settle } = await start();
  await b.set('k', 'old');
  await a.disconnect();
  await a.set('k', 'new');
  await settle();
  expect([await a.get('k'), await b.get('k')]).toEqual([undefined, undefined]);
});

it('has the async methods that Keyv 6 requires before it lets a store clear a namespace', async () => {
  const { caches, settle } = await startCaches(2, node => new GwyhKeyvStore(node));
  const [a, b] = caches;
  const required = ['get', 'has', 'hasMany', 'set', 'setMany', 'delete', 'deleteMany', 'clear'];
  expect(required.filter(name => a[name]?.constructor.name !== 'AsyncFunction')).toEqual([]);
  expect(await b.setMany(['x', 'y', 'z'].map(key => ({ key, value: key })))).toEqual([true, true, true]);
  expect(await a.deleteMany(['x', 'z'])).toBe(false);
  await settle();
  expect(await b.hasMany(['x', 'y', 'z'])).toEqual([false, true, false]);
});

import { CacheModule } from '@nestjs/cache-manager';
import { Test } from '@nestjs/testing';
import { Keyv } from 'keyv';
import { afterEach, expect, it, vi } from 'vitest';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { startCaches } from '../../support/nodes/cache-cluster.js';
import { startInstances } from '../../support/nodes/deployment.js';

async function collect(store) {
  const entries = [];
  for await (const entry of store.iterator()) entries.push(entry);
  return entries.sort(([a], [b]) => (a < b ? -1 : 1));
}

async function register(store, namespace) {
  await Test.createTestingModule({ imports: [CacheModule.register({ stores: [store], namespace })] }).compile();
  return store;
}

afterEach(() => vi.useRealTimers());

it.each([
  ['the store itself', store => store],
  ['the store in CacheModule', store => register(store)],
  ['the store in CacheModule with a namespace', store => register(store, 'shop')],
  ['Keyv 5', store => new Keyv(store)],
  ['Keyv 5 without a namespace', store => new Keyv({ store, namespace: undefined })],
  ['Keyv 5 without key prefixes', store => new Keyv({ store, useKeyPrefix: false })],
])('%s yields the keys of all instances, with the values that it holds', async (_name, wrap) => {
  const { caches, network, settle } = await startCaches(2, node => wrap(new GwyhKeyvStore(node)));
  const [a, b] = await Promise.all(caches);
  await a.set('keyv-user:1', { id: 1 });
  await b.set('keyv-user:2', { id: 2 });
  await settle();
  const entries = await network.until(collect(a));
  expect(entries).toEqual([
    ['keyv-user:1', { id: 1 }],
    ['keyv-user:2', undefined],
  ]);
  for (const [key] of entries) await a.delete(key);
  await settle();
  expect(await network.until(collect(b))).toEqual([]);
});

it('yields keys of any length that were set before the instance started', async () => {
  const { caches, deployment, network } = await startCaches(2, node => new GwyhKeyvStore(node));
  const keys = ['x'.repeat(5_000), '\ud800', ...Array.from({ length: 2_000 }, (_, i) => `key:${i}`)].sort();
  await network.until(caches[0].setMany(keys.map(key => ({ key, value: 1 }))));
  await deployment.pass(1_000);
  const [, , { node }] = await startInstances(deployment, 1);
  const entries = await network.until(collect(new GwyhKeyvStore(node)));
  expect(entries.map(([key]) => key)).toEqual(keys);
});

it('leaves out expired keys and other namespaces', async () => {
  const { caches, instances, network, settle } = await startCaches(2, node => new GwyhKeyvStore(node));
  vi.useFakeTimers({ toFake: ['Date'] });
  for (const [i, cache] of caches.entries()) await cache.set(`expired:${i}`, 1, 100);
  await new Keyv(new GwyhKeyvStore(instances[1].node), { namespace: 'other' }).set('k', 1);
  await settle();
  vi.advanceTimersByTime(100);
  expect(await network.until(collect(caches[0]))).toEqual([]);
});

it('waits 2 s for a silent member, and then yields the keys that it has set', async () => {
  const { caches, instances, settle } = await startCaches(3, node => new GwyhKeyvStore(node));
  await caches[1].set('answered', 1);
  await caches[2].setMany(['silent', 'deleted'].map(key => ({ key, value: 1 })));
  await caches[2].delete('deleted');
  await settle();
  instances[2].stall();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const entries = collect(caches[0]);
  await settle();
  vi.advanceTimersByTime(2_000);
  expect((await entries).map(([key]) => key)).toEqual(['answered', 'silent']);
});

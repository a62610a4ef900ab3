import { Test } from '@nestjs/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GwyhCache, GwyhCacheModule, GwyhInvalidates } from '../../../lib/cache/index.js';
import { GwyhModule } from '../../../lib/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';
import { startLoad } from '../../support/nodes/cache-cluster.js';

const fail = () => Promise.reject(new Error('half done'));

/** One instance calls a method with these options, and the other has the cache. */
async function start(options) {
  class Writer {
    @GwyhInvalidates(options)
    async write(entity, work) {
      return work(entity);
    }
  }
  const cluster = await createTestCluster(2, () => {
    const imports = [GwyhModule.forRoot(), GwyhCacheModule.forRoot()];
    return Test.createTestingModule({ imports, providers: [Writer] }).compile();
  });
  onTestFinished(() => cluster.close());
  const cache = cluster.apps[1].get(GwyhCache);
  return {
    cache,
    fill: rows => Promise.all(Object.entries(rows).map(([key, value]) => cache.wrap(key, () => value))),
    held: (...keys) => keys.filter(key => cache.has(key)),
    /** Resolves with the message of the call's error, if any. */
    async write(work, entity = {}) {
      const [{ reason }] = await Promise.allSettled([cluster.apps[0].get(Writer).write(entity, work)]);
      await cluster.settle();
      return reason?.message;
    },
  };
}

describe('keys', () => {
  it.each([
    ['renames its argument', entity => (entity.slug = 'new'), undefined, ['undefined']],
    ['renames it and throws', entity => fail((entity.slug = 'new')), 'half done', ['undefined']],
    ['removes the field', entity => delete entity.slug, undefined, ['new', 'undefined']],
    ['makes the function throw', entity => (entity.slug = Symbol('slug')), undefined, ['new', 'undefined']],
  ])('are computed again after a method that %s', async (_name, work, error, left) => {
    const { cache, write } = await start({ keys: entity => [`slug:${entity.slug}`] });
    const slugs = ['old', 'new', 'undefined'];
    const invalidated = [];
    const { apply } = cache.storage;
    cache.storage.apply = invalidation => invalidated.push(invalidation.id) && apply.call(cache.storage, invalidation);
    expect(await write(work, { slug: 'old' })).toBe(error);
    expect(slugs.filter(slug => !invalidated.includes(`/slug:${slug}`))).toEqual(left);
  });
});

it('a new key counts if "undefined" only begins one of its words', async () => {
  const { fill, write, held } = await start({ keys: entity => [`slug:${entity.slug}`] });
  await fill({ 'slug:undefinedness': null });
  expect(held('slug:undefinedness')).toHaveLength(1);
  await write(entity => (entity.slug = 'undefinedness'), { slug: 'old' });
  expect(held('slug:undefinedness')).toEqual([]);
});

it('tags are computed again after the method', async () => {
  const { cache, write, held } = await start({ tags: entity => [`shop:${entity.shop}`] });
  for (const shop of [1, 2, 3]) await cache.wrap(`list:${shop}`, () => [], { tags: [`shop:${shop}`] });
  await write(entity => (entity.shop = 2), { shop: 1 });
  expect(held('list:1', 'list:2', 'list:3')).toEqual(['list:3']);
});

it.each([
  ['returns nothing', () => {}, undefined],
  ['throws', fail, 'half done'],
])('a keysOf without parameters runs if the method %s', async (_name, work, error) => {
  const { fill, write, held } = await start({ keysOf: () => ['products'] });
  await fill({ products: [], missing: null });
  expect([await write(work), held('products', 'missing')]).toEqual([error, ['missing']]);
});

describe.each([
  ['a parameter', user => [`user:${user.id}`]],
  ['rest parameters', (...args) => [`user:${args[0].id}`]],
])('a keysOf with %s', (_form, keysOf) => {
  it('is skipped if the method returns nothing', async () => {
    const { fill, write, held } = await start({ keysOf });
    await fill({ 'user:1': null });
    expect([await write(() => {}), held('user:1')]).toEqual([undefined, ['user:1']]);
  });

  it("gives way to the namespace's nulls and what was built on them if the method throws", async () => {
    const { cache, fill, write, held } = await start({ keysOf });
    await fill({ 'user:1': null, 'user:2': { id: 2 } });
    for (const id of [1, 2, 3]) await cache.wrap(`page:${id}`, async () => [await cache.wrap(`user:${id}`, () => {})]);
    await cache.namespace('mail').wrap('user:1', () => null);
    const endLoad = await startLoad(cache, 'user:4');
    expect(await write(fail)).toBe('half done');
    await endLoad(null);
    expect(held('user:1', 'user:2', 'user:4', 'page:1', 'page:2', 'page:3')).toEqual(['user:2', 'page:2']);
    expect(cache.namespace('mail').has('user:1')).toBe(true);
  });
});

import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { Test } from '@nestjs/testing';
import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GwyhCacheModule, GwyhInvalidates, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../lib/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';
import { startCaches, startPair } from '../../support/nodes/cache-cluster.js';

const TOKEN = 'f3A9c81bD04e77aa19Bc55d2';

const warning = (code, text = '') => expect.stringMatching(new RegExp(`${text}.*\\[${code}\\]$`));

function record() {
  const warnings = [];
  return { warnings, logger: { log() {}, warn: line => warnings.push(line), error: line => warnings.push(line) } };
}

async function startApps(size, createModule, providers = []) {
  const { warnings, logger } = record();
  const cluster = await createTestCluster(size, () =>
    Test.createTestingModule({ imports: [GwyhModule.forRoot({ logger }), createModule()], providers }).compile(),
  );
  onTestFinished(() => cluster.close());
  return { cluster, warnings, apps: cluster.apps, app: cluster.apps[0] };
}

const withStores = storesOf => () =>
  CacheModule.registerAsync({ inject: [GwyhNode], useFactory: node => ({ stores: storesOf(node) }) });

async function startStores(options = {}) {
  const { warnings, logger } = record();
  const create = node => createCache({ stores: [new Keyv(new GwyhKeyvStore(node, { logger, ...options }))] });
  const { caches, settle, deployment } = await startCaches(2, create);
  return { a: caches[0], b: caches[1], warnings, settle, pass: ms => deployment.pass(ms) };
}

describe('an invalidation that was built from a wrong value', () => {
  const CODE = 'GWYH_CACHE_INVALIDATION_SUSPECT';

  describe.each(['undefined', `${{}}`])('%s', mark => {
    it.each([
      ['invalidate', startPair],
      ['invalidateTag', startPair],
      ['del', startStores],
    ])('draws one warning for each prefix in %s()', async (method, start) => {
      const { a, warnings } = await start();
      for (const key of ['book:1', `book:${mark}`, `book:2:${mark}`, `shop:${mark}`]) await a[method](key);
      expect(warnings).toEqual([warning(CODE, '"book:'), warning(CODE, '"shop:')]);
    });
  });

  it.each([
    ['undefined:7', 1],
    ['user-undefined-posts', 1],
    ['userundefined', 1],
    [`user:${Promise.resolve()}`, 1],
    [`user:${new Map()}`, 1],
    ['undefinedFields:7', 0],
    ['isUndefined', 0],
    ['user:null', 0],
    ['search:[object storage]', 0],
    [`list:${JSON.stringify({ page: undefined })}`, 0],
  ])('%s draws %i warnings', async (key, count) => {
    const { a, warnings } = await startPair();
    await a.invalidate(key);
    expect(warnings).toEqual(Array(count).fill(warning(CODE)));
  });

  it('is reported after many harmless tags', async () => {
    const { a, warnings } = await startPair();
    for (let i = 1; i <= 60; i++) await a.wrap(`${i}`, () => 1, { tags: [`${'a'.repeat(i)}_undefined`] });
    warnings.length = 0;
    await a.invalidate('book:undefined');
    expect(warnings).toEqual([warning(CODE)]);
  });

  it('is logged without its secret', async () => {
    const { a, warnings } = await startPair();
    await a.invalidate(`session:${TOKEN}:undefined`);
    expect(warnings).toEqual([expect.not.stringContaining(TOKEN.slice(4))]);
  });

  it('is noticed in keysOf', async () => {
    class Books {
      @GwyhInvalidates({ keysOf: book => [`book:${book.id}`] })
      async save(result) {
        return result;
      }
    }
    const { app, warnings } = await startApps(1, () => GwyhCacheModule.forRoot(), [Books]);
    await app.get(Books).save({ id: 1 });
    await app.get(Books).save({ affected: 1 });
    expect(warnings).toEqual([warning(CODE, '"book:undefined"')]);
  });
});

describe('misses of keys that another instance has set', () => {
  const CODE = 'GWYH_KEYV_VALUE_NOT_SHARED';
  const keys = Array.from({ length: 10 }, (_, i) => `revoked:${i}:${TOKEN}`);

  async function setOnA(options) {
    const stores = await startStores(options);
    for (const key of keys) await stores.a.set(key, true);
    await stores.settle();
    return stores;
  }

  async function missAll({ b, pass }, { count = 10, waitMs = 20_000, meanwhile } = {}) {
    for (const key of keys.slice(0, count)) await b.get(key);
    await meanwhile?.();
    await pass(waitMs);
    await b.get(keys[9]);
  }

  it('draw one warning, without the secret, if ten are not filled within 20 s', async () => {
    const stores = await setOnA();
    await missAll(stores);
    expect(stores.warnings).toEqual([warning(CODE, '"revoked:…')]);
    await missAll(stores);
    expect(stores.warnings).toEqual([expect.not.stringContaining(TOKEN)]);
  });

  it('draw a warning for a version key, which this instance counts up too', async () => {
    const { a, b, settle, pass, warnings } = await startStores();
    for (const cache of [a, b, a]) {
      await cache.set('version', Math.random());
      await settle();
      for (let i = 0; i < 10; i++) await b.get('version');
    }
    await pass(20_000);
    await b.get('version');
    expect(warnings).toEqual([warning(CODE, '"version"')]);
  });

  it.each([
    ['they are fewer', () => ({ count: 9 })],
    ['their loads may still run', () => ({ waitMs: 19_000 })],
    ['one is filled', ({ b }) => ({ meanwhile: () => b.set(keys[0], 'other') })],
    ['a fill was overtaken', ({ b }) => ({ meanwhile: () => b.del(keys[0]).then(() => b.set(keys[0], true)) })],
    ['the keys were deleted', ({ b }) => b.mdel(keys).then(() => ({}))],
    ['the store was cleared', ({ b }) => b.clear().then(() => ({}))],
  ])('draw no warning if %s', async (_name, prepare) => {
    const stores = await setOnA();
    await missAll(stores, await prepare(stores));
    expect(stores.warnings).toEqual([]);
  });

  it.each([
    [2, 1],
    [3, 0],
  ])('after %i fills with the same values, a failing loader draws %i warnings', async (fills, count) => {
    const stores = await setOnA();
    for (const key of keys.slice(0, fills)) await stores.b.wrap(key, () => true);
    await missAll(stores, { meanwhile: () => missAll(stores, { waitMs: 0 }) });
    expect(stores.warnings).toHaveLength(count);
  });

  it.each([
    ['a shared store behind it', 0, [new Keyv()]],
    ['no other store', 1, []],
  ])('in a CacheModule with %s draw %i warnings', async (_name, count, others) => {
    const createModule = withStores(node => [new GwyhKeyvStore(node), ...others]);
    const { apps, cluster, warnings } = await startApps(2, createModule);
    const [a, b] = apps.map(app => app.get(CACHE_MANAGER));
    for (const key of keys) await a.set(key, true);
    await cluster.settle();
    await missAll({ b, pass: ms => cluster.network.run(ms) });
    expect(warnings).toHaveLength(count);
  });
});

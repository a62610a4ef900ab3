import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { Test } from '@nestjs/testing';
import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GwyhCache, GwyhCached, GwyhCacheModule, GwyhInvalidates, GwyhKeyvStore } from '../../../lib/cache/index.js';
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

/** cache-manager has no `has()`. */
async function startKeyvs() {
  const stores = await startStores();
  return { ...stores, a: stores.a.stores[0] };
}

describe('a key that was built from a wrong value', () => {
  const CODE = 'GWYH_CACHE_KEY_UNDEFINED';
  const OBJECT = 'GWYH_CACHE_KEY_OBJECT';

  it.each([
    ['wrap', startPair],
    ['has', startPair],
    ['invalidate', startPair],
    ['invalidateTag', startPair],
    ['get', startStores],
    ['has', startKeyvs],
    ['set', startStores],
    ['del', startStores],
  ])('draws one warning for each prefix with an object in %s()', async (method, start) => {
    const { a, warnings } = await start();
    const second = { wrap: () => 1, set: 1 }[method];
    for (const key of ['book:1', `book:${{}}`, `book:2:${{}}`, `shop:${{}}`]) await a[method](key, second);
    expect(warnings).toEqual([warning(OBJECT, '"book:'), warning(OBJECT, '"shop:')]);
  });

  it.each([
    ['invalidate', startPair],
    ['invalidateTag', startPair],
    ['del', startStores],
  ])('draws one warning for each prefix with undefined in %s()', async (method, start) => {
    const { a, warnings } = await start();
    for (const key of ['book:1', 'book:undefined', 'book:2:undefined', 'shop:undefined']) await a[method](key);
    expect(warnings).toEqual([warning(CODE, '"book:undefined".*mutedWarnings'), warning(CODE, '"shop:undefined"')]);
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
    expect(warnings).toEqual(Array(count).fill(warning(key.includes('[') ? OBJECT : CODE)));
  });

  it('is reported after many harmless keys and tags', async () => {
    const { a, warnings } = await startPair();
    for (let i = 1; i <= 60; i++)
      await a.wrap(`${'a'.repeat(i)}_undefined`, () => 1, { tags: [`${'a'.repeat(i)}_undefined`] });
    warnings.length = 0;
    await a.wrap(`orders:undefined:${{}}`, () => 1);
    await a.invalidate('book:undefined');
    expect(warnings).toEqual([warning(OBJECT), warning(CODE)]);
  });

  it('is reported for an object if undefined is muted', async () => {
    const { warnings, logger } = record();
    const { caches } = await startCaches(2, node => new GwyhCache(node, { logger }), { mutedWarnings: [CODE] });
    for (const key of ['book:undefined', `book:${{}}`]) await caches[0].invalidate(key);
    expect(warnings).toEqual([warning(OBJECT)]);
  });

  it('is logged without its secret', async () => {
    const { a, warnings } = await startPair();
    await a.invalidate(`session:${TOKEN}:undefined`);
    expect(warnings).toEqual([expect.not.stringContaining(TOKEN.slice(4))]);
  });

  it("is ignored in a client's URL, but not in its invalidation", async () => {
    const { a, warnings } = await startStores();
    await a.wrap(`/books/${{}}`, () => 1);
    await a.wrap(`tenant-7:/books/${{}}`, () => 1);
    expect(warnings).toEqual([]);
    await a.del('/books/undefined');
    expect(warnings).toEqual([warning(CODE)]);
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

async function startSubclasses(key, size = 1) {
  class Rows {
    @GwyhCached({ key })
    async find(_id) {
      return this.table;
    }
  }
  class Users extends Rows {
    table = 'users';
  }
  class Orders extends Rows {
    table = 'orders';
  }
  return { Users, Orders, ...(await startApps(size, () => GwyhCacheModule.forRoot(), [Users, Orders])) };
}

describe('an inherited cached method', () => {
  const CODE = 'GWYH_CACHE_KEY_INHERITED';

  it.each([0, 10_500])('warns once if two classes read one entry, after %i other calls', async calls => {
    const { app, Users, Orders, warnings } = await startSubclasses(id => `row:${TOKEN}:${id}`);
    const [users, orders] = [app.get(Users), app.get(Orders)];
    for (let i = 0; i < calls; i++) await users.find('other');
    for (let id = 0; id < (calls === 0 ? 2 : 500); id++) await Promise.all([users.find(id), orders.find(id)]);
    expect(warnings).toEqual([warning(CODE, '^Users and Orders .*Rows.find')]);
    expect(warnings[0]).not.toContain(TOKEN);
  });

  it('does not warn if the key names the table', async () => {
    const { app, Users, Orders, warnings } = await startSubclasses(function (id) {
      return `${this.table}:${id}`;
    });
    expect([await app.get(Users).find(1), await app.get(Orders).find(1), warnings]).toEqual(['users', 'orders', []]);
  });

  it('does not warn of two caches, or of two objects of one class', async () => {
    const { apps, Users, Orders, warnings } = await startSubclasses(id => `row:${id}`, 2);
    const users = apps[0].get(Users);
    const proxy = new Proxy(users, { get: (target, name) => (name === 'constructor' ? () => {} : target[name]) });
    for (const each of [users, proxy, Object.create(users), apps[1].get(Orders)]) await each.find(1);
    expect(warnings).toEqual([]);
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

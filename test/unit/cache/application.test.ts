import { Inject, Module, Optional, Scope } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache, GwyhCached, GwyhCacheModule, GwyhInvalidates, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../lib/index.js';
import { createTestCluster, withoutCache } from '../../../lib/testing/index.js';
import { gate } from '../../support/nodes/cache-cluster.js';

class Shop {
  price = 1;

  @GwyhCached({ key: 'product', tags: () => ['products'], ttlMs: 1_000 })
  async find(wait?) {
    const product = { price: this.price };
    await wait;
    return product;
  }

  @GwyhCached({ key: 'page' })
  async page(wait?) {
    return this.find(wait);
  }

  @GwyhInvalidates({ keys: ['product'], confirm: true })
  async byKey(work?) {
    return work?.();
  }

  @GwyhInvalidates({ tags: ['products'] })
  async byTag(work?) {
    return work?.();
  }
}

async function start(options = {}, providers = [Shop], size = 1) {
  const warnings = [];
  @Module({ providers })
  class Feature {}
  const cluster = await createTestCluster(size, index => {
    const cacheModule = GwyhCacheModule.forRoot({
      logger: { warn: line => warnings.push(line) },
      ...(index === 0 && options),
    });
    return Test.createTestingModule({
      imports: [GwyhModule.forRoot({ service: 'shop' }), cacheModule, Feature],
    }).compile();
  });
  onTestFinished(() => cluster.close());
  await cluster.settle();
  const [app, other] = cluster.apps;
  return { app, other, warnings, cache: app.get(GwyhCache), shop: app.get(providers[0]) };
}

it('@GwyhCached() passes its options to the cache', async () => {
  class Fixed extends Shop {
    @GwyhCached({ key: 'fixed', tags: ['t'], ttlMs: 1_000 })
    async fixed() {
      return 1;
    }
  }
  const { shop, cache } = await start({}, [Fixed]);
  await Promise.all([shop.page(), shop.fixed()]);
  const later = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 1_000);
  const held = ['page', 'product', 'fixed'].filter(key => cache.has(key));
  later.mockRestore();
  expect(held).toEqual(['page']);
});

it('with "enabled: false" every read loads, and keys are still invalidated and confirmed', async () => {
  const { shop, other } = await start({ enabled: 'false' }, [Shop], 2);
  expect(new Set([...(await Promise.all([shop.find(), shop.find()])), await shop.find()]).size).toBe(3);
  await other.get(Shop).find();
  await shop.byKey();
  expect(other.get(GwyhCache).has('product')).toBe(false);
});

describe.each([
  ['byKey', 'find'],
  ['byKey', 'page'],
  ['byTag', 'find'],
  ['byTag', 'page'],
])('a method that invalidates %s and calls %s()', (write, read) => {
  it('gets neither the cached value nor a running load', async () => {
    const { shop } = await start();
    const update = price => shop[write](() => ((shop.price = price), shop[read]()));
    await shop[read]();
    expect(await update(2)).toEqual({ price: 2 });
    const end = gate();
    const results = Promise.all([shop[read](end.promise), update(3)]);
    end.open();
    expect(await results).toEqual([{ price: 2 }, { price: 3 }]);
  });

  it("gets the loader's own object, and shares it with nobody", async () => {
    const { shop } = await start({ copy: product => ({ ...product, isCopy: true }) });
    const end = gate();
    const writing = shop[write](async () => {
      const product = Object.assign(await shop[read](), { price: -1 });
      await end.promise;
      return product;
    });
    expect([await shop[read](), await shop[read]()]).toMatchObject([{ price: 1 }, { price: 1 }]);
    end.open();
    expect(await writing).toEqual({ price: -1 });
  });
});

it('a method that invalidates shares other keys, and all keys once it has ended', async () => {
  const { shop, cache } = await start();
  const end = gate();
  const [late] = await shop.byTag(async () => {
    await Promise.all([1, 2].map(() => cache.wrap('settings', () => 1)));
    return [end.promise.then(() => shop.find())];
  });
  end.open();
  await late;
  expect(cache.stats()).toMatchObject({ loads: 2, entries: 2 });
});

/** Passes a new object to the callback, whose method begins a savepoint. */
const databaseWith = name => ({ [name]: work => work(databaseWith(name)) });

function connect(database) {
  return start({ transactions: ['DB'] }, [Shop, { provide: 'DB', useValue: database }]);
}

const withMethods = (...names) => Object.create(Object.fromEntries(names.map(name => [name, work => work()])));
const refuse = () => JSON.parse('{');
const providersOf = (...values) => [Shop, ...values.map(useValue => ({ provide: Symbol('provider'), useValue }))];

/** A tracked transaction stores its loads only when it ends. */
function isTracked(cache, begin) {
  return begin(() => cache.wrap('row', () => 1).then(() => cache.stats().entries === 0));
}

describe('an ORM among the providers', () => {
  it.each([
    ['TypeORM', 'manager', ['transaction', 'getRepository']],
    ['Prisma', undefined, ['$transaction', '$extends']],
    ['Drizzle', undefined, ['transaction', '$with', 'select']],
    ['MikroORM', 'em', ['transactional', 'fork']],
    ['Mongoose', undefined, ['transaction', 'startSession', 'model']],
    ['Sequelize', undefined, ['transaction', 'getQueryInterface', 'define']],
  ])('is tracked without an option: %s', async (_name, field, methods) => {
    const orm = withMethods(...methods);
    const { cache, warnings } = await start({}, providersOf(field ? { [field]: orm } : orm));
    expect([await isTracked(cache, work => orm[methods[0]](work)), warnings]).toEqual([true, []]);
  });

  it.each([
    [[databaseWith('transaction')], true],
    [[], false],
  ])('with the transactions %j is tracked: %s', async (transactions, expected) => {
    const orm = withMethods('$transaction', '$extends');
    const { cache } = await start({ transactions }, providersOf(orm));
    expect(await isTracked(cache, work => orm.$transaction(work))).toBe(expected);
  });

  it('is not mistaken for a service with transaction()', async () => {
    const service = withMethods('transaction');
    const { cache } = await start({}, providersOf(service));
    expect(await isTracked(cache, work => service.transaction(work))).toBe(false);
  });

  it('is found among providers that refuse inspection or are frozen, and no getter of theirs runs', async () => {
    const getter = vi.fn<() => void>();
    const orm = withMethods('transaction', 'startSession', 'model');
    const others = [
      new Proxy({}, { has: refuse, getOwnPropertyDescriptor: refuse }),
      Object.defineProperties({}, { manager: { get: getter }, em: { get: getter } }),
      Object.freeze(withMethods('$transaction', '$extends')),
      null,
    ];
    const { cache } = await start({}, providersOf(...others, orm));
    expect([await isTracked(cache, work => orm.transaction(work)), getter.mock.calls]).toEqual([true, []]);
  });
});

describe('the option "transactions"', () => {
  it.each(['transaction', '$transaction', 'transactional'])('follows %s() and its savepoints', async name => {
    const database = databaseWith(name);
    const { shop, cache } = await connect(database);
    await database[name](tx => tx[name](() => shop.find().then(() => Promise.reject())).catch(() => undefined));
    expect(cache.has('product')).toBe(false);
    await database[name](async () => {
      await cache.invalidate('other');
      await shop.find();
      expect(cache.stats().entries).toBe(0);
    });
    expect(cache.has('product')).toBe(true);
  });

  it('stores nothing of a transaction that swallows the failure of a write', async () => {
    const database = databaseWith('transaction');
    const { shop, cache } = await connect(database);
    await database.transaction(async () => {
      await cache.wrap('new row', () => 1);
      await shop.byTag(() => Promise.reject()).catch(() => undefined);
    });
    expect(cache.has('new row')).toBe(false);
  });

  it('leaves a synchronous transaction synchronous', async () => {
    const database = databaseWith('transaction');
    await connect(database);
    expect(database.transaction(() => 5)).toBe(5);
    expect(() => database.transaction(() => JSON.parse('{'))).toThrow(SyntaxError);
  });

  it('leaves a transaction without a callback alone', async () => {
    const database = { transaction: () => 'handle' };
    const { warnings } = await connect(database);
    expect([database.transaction(), warnings]).toEqual(['handle', []]);
  });

  it.each([
    [['DB'], { useValue: {} }, /"DB", which has no method transaction\(\)/],
    [['DB'], { useFactory: () => databaseWith('transaction'), scope: Scope.REQUEST }, /no singleton provider/],
    [[Date], { useValue: {} }, /Date, which is no singleton provider/],
    [[undefined], { useValue: {} }, /array of injection tokens/],
    ['DB', { useValue: {} }, /array of injection tokens/],
  ])('fails the startup for %j with %j', async (transactions, provider, message) => {
    await expect(start({ transactions }, [Shop, { provide: 'DB', ...provider }])).rejects.toThrow(message);
  });

  it('is not ignored beside the factory of forRootAsync()', () => {
    expect(() => GwyhCacheModule.forRootAsync({ transactions: [], useFactory() {} })).toThrow('Return it from');
  });
});

describe('withoutCache()', () => {
  class Subclass extends Shop {
    @Optional() @Inject('absent') absent;
  }
  const builder = () => Test.createTestingModule({ providers: [Subclass] });
  const resolve = async builder => (await builder.compile()).get(Subclass);

  it.each([
    ['new', () => new Shop()],
    ['createTestingModule()', () => resolve(builder())],
    ['useMocker()', () => resolve(builder().useMocker(() => ({ wrap: () => 'a mock' })))],
  ])('lets decorated methods just run after %s', async (_name, create) => {
    onTestFinished(withoutCache());
    const shop = await create();
    await shop.find();
    shop.price = 2;
    expect([await shop.find(), await shop.byKey(() => 'ran')]).toEqual([{ price: 2 }, 'ran']);
  });

  it('can be undone, and is named by the errors for a missing cache', async () => {
    const undo = withoutCache();
    const { shop } = await start().finally(undo);
    await shop.find();
    shop.price = 2;
    expect(await shop.find()).toEqual({ price: 1 });
    await expect(new Shop().find()).rejects.toThrow('withoutCache()');
    await expect(builder().compile()).rejects.toThrow('withoutCache()');
  });
});

it('a mock of GwyhCache needs only the methods that the decorators name', async () => {
  const useValue = { wrap: (_key, loader) => loader(), invalidate() {} };
  const app = await Test.createTestingModule({ providers: [Shop, { provide: GwyhCache, useValue }] }).compile();
  expect(await app.get(Shop).byKey(() => app.get(Shop).find())).toEqual({ price: 1 });
});

it.each([
  ['user:{0}', 2],
  ['user:${id}', 2],
  ['user:{{user.id}}', 2],
  ['/users/:id', 2],
  ['users:all', 0],
])('the fixed tag or invalidated key %s draws %i warnings', async (key, count) => {
  class Users {
    @GwyhCached({ key: id => `user:${id}`, tags: [key] }) async find(_id) {}
    @GwyhInvalidates({ keys: [key] }) async change(_id) {}
  }
  const { shop: users, warnings } = await start({}, [Users]);
  for (const id of [1, 2]) await Promise.all([users.find(id), users.change(id)]);
  expect(warnings).toEqual(Array(count).fill(expect.stringMatching(/on Users\..*placeholders are not filled in/)));
});

const store = { provide: 'store', inject: [GwyhNode], useFactory: node => new GwyhKeyvStore(node) };

it.each([
  ['a GwyhKeyvStore alone', 1, [store]],
  ['a GwyhKeyvStore and a cached method', 0, [store, Shop]],
  ['no cache', 0, []],
])('@GwyhInvalidates() beside %s draws %i warnings', async (_name, count, providers) => {
  class Writer {
    @GwyhInvalidates({ keys: ['k'] }) async change() {}
  }
  const { shop: writer, warnings } = await start({}, [Writer, ...providers]);
  await Promise.all([writer.change(), writer.change()]);
  expect(warnings).toEqual(Array(count).fill(expect.stringContaining('only in a GwyhKeyvStore')));
});

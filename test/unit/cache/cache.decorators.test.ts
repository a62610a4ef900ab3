import { Controller, Get, Inject, Injectable, Module, Param, Scope, SetMetadata } from '@nestjs/common';
import { ContextIdFactory } from '@nestjs/core';
import { MessagePattern, Payload } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { lastValueFrom, of } from 'rxjs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GwyhCache, GwyhCached, GwyhCacheModule, GwyhInvalidates } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule, GwyhRecordBuilder } from '../../../lib/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';

const database = { price: 1, reads: 0 };
const key = id => `price:${id}`;

@Injectable()
class Prices {
  @GwyhCached({ key, tags: (price, id) => [`price-${price}-of-${id}`] })
  async find(_id) {
    database.reads++;
    return database.price;
  }

  @GwyhInvalidates({ keys: id => [key(id)] })
  async change(_id, price, error?) {
    await Promise.resolve();
    database.price = price;
    if (error) throw error;
    return 'changed';
  }

  @GwyhInvalidates({ tags: tag => [tag], confirm: true })
  async forget(_tag) {}
}

async function start(metadata, size = 1) {
  Object.assign(database, { price: 1, reads: 0 });
  const imports = [GwyhModule.forRoot({ requests: true }), GwyhCacheModule.forRoot(), ...(metadata.imports ?? [])];
  const cluster = await createTestCluster(size, () => Test.createTestingModule({ ...metadata, imports }).compile());
  onTestFinished(() => cluster.close());
  return { cluster, app: cluster.apps[0], apps: cluster.apps };
}

it('each application caches for itself, and a change reaches all', async () => {
  const { cluster, apps } = await start({ providers: [Prices] }, 2);
  const [a, b] = apps.map(app => app.get(Prices));
  expect([await a.find('x'), await a.find('x'), await b.find('x'), database.reads]).toEqual([1, 1, 1, 2]);
  expect(await a.change('x', 2)).toBe('changed');
  expect(await a.find('x')).toBe(2);
  await cluster.settle();
  expect(await b.find('x')).toBe(2);
  await a.forget('price-2-of-x');
  expect(apps[1].get(GwyhCache).has('price:x')).toBe(false);
});

describe('@GwyhInvalidates()', () => {
  it('invalidates if the method throws, and passes on its error even if the node is closed', async () => {
    const { app, cluster } = await start({ providers: [Prices] });
    const prices = app.get(Prices);
    await prices.find('x');
    await expect(prices.change('x', 2, new Error('half done'))).rejects.toThrow('half done');
    expect(await prices.find('x')).toBe(2);
    await cluster.close();
    await expect(prices.change('x', 3, new Error('half done'))).rejects.toThrow('half done');
    await expect(prices.change('x', 3)).rejects.toMatchObject({ name: 'GwyhClosedError' });
  });

  it('does not run the method if its tags are invalid', async () => {
    class Writer {
      @GwyhInvalidates({ tags: id => [id] })
      async write(_id) {
        database.price = 2;
      }
    }
    const { app } = await start({ providers: [Writer] });
    await expect(app.get(Writer).write(7)).rejects.toThrow('array of strings');
    expect(database.price).toBe(1);
  });
});

it('keeps the name, length and metadata of a handler, in either order', async () => {
  @Controller()
  class Handlers {
    @GwyhCached({ key: () => 'above' })
    @MessagePattern('above')
    @Get(':id')
    @SetMetadata('roles', ['admin'])
    async above(@Payload('id') id) {
      return id;
    }

    @MessagePattern('below')
    @Get(':id')
    @SetMetadata('roles', ['admin'])
    @GwyhCached({ key: () => 'below' })
    async below(@Payload('id') id) {
      return id;
    }

    @GwyhInvalidates({ keys: ['above'] })
    @Get(':id')
    @SetMetadata('roles', ['admin'])
    async drop(@Param('id') _id) {}
  }
  const { app } = await start({ controllers: [Handlers] });
  for (const name of ['above', 'below', 'drop']) {
    const method = Handlers.prototype[name];
    const marks = ['path', 'roles'].map(mark => Reflect.getMetadata(mark, method));
    expect([method.name, method.length, ...marks]).toEqual([name, 1, ':id', ['admin']]);
  }
  const send = (pattern, id) => lastValueFrom(app.get(GwyhClientProxy).send(pattern, { id }));
  expect([await send('above', 1), await send('above', 2), await send('below', 3), await send('below', 4)]).toEqual([
    1, 1, 3, 3,
  ]);
});

it.each([
  ['a request-scoped provider', { useClass: Prices, scope: Scope.REQUEST }],
  ['a transient provider', { useClass: Prices, scope: Scope.TRANSIENT }],
  ['a provider from a factory', { useFactory: () => new Prices() }],
  ['a provided value', { useValue: new Prices() }],
  ['a subclass', { useClass: class extends Prices {} }],
])('works in %s', async (_name, provider) => {
  const { app } = await start({ providers: [{ provide: 'prices', ...provider }] });
  for (let request = 0; request < 2; request++)
    await (await app.resolve('prices', ContextIdFactory.create())).find('x');
  expect(database.reads).toBe(1);
});

it("passes the provider to the key function, and keeps the class's own injected properties", async () => {
  class Tenants {
    @Inject('tenant') tenant;

    @GwyhCached({
      key() {
        return this.tenant;
      },
    })
    async find() {
      return 1;
    }
  }
  const { app } = await start({ providers: [Tenants, { provide: 'tenant', useValue: 'acme' }] });
  await app.get(Tenants).find();
  expect(app.get(GwyhCache).has('acme')).toBe(true);
});

it.each([
  ['the same key', key, 1],
  ['another key', id => `gross:${id}`, 2],
])('an override with %s can call super', async (_name, ownKey, entries) => {
  class GrossPrices extends Prices {
    @GwyhCached({ key: ownKey })
    async find(id) {
      await Promise.resolve();
      return (await super.find(id)) * 10;
    }
  }
  const { app } = await start({ providers: [GrossPrices] });
  const prices = app.get(GrossPrices);
  expect([await prices.find('x'), await prices.find('x'), database.reads]).toEqual([10, 10, 1]);
  expect(app.get(GwyhCache).stats().entries).toBe(entries);
});

const override = (Base, ownKey) => {
  class Override extends Base {
    @GwyhCached({ key: ownKey, loadTimeoutMs: 500 })
    async find(id) {
      await Promise.resolve();
      return (await super.find(id)) * 10;
    }
  }
  return Override;
};

it('an override can call super with the same key, below an override with another key', async () => {
  const Gross = override(override(Prices, key), id => `gross:${id}`);
  const { app } = await start({ providers: [Gross] });
  expect([await app.get(Gross).find('x'), app.get(GwyhCache).stats().entries]).toEqual([100, 2]);
});

it.each(['useClass', 'useFactory'])('works in all lifecycle hooks of a provider with %s', async kind => {
  const seen = [];
  class Hooks extends Prices {}
  const hooks = ['onModuleInit', 'onApplicationBootstrap', 'onModuleDestroy', 'onApplicationShutdown'];
  for (const hook of hooks) {
    Hooks.prototype[hook] = async function () {
      await this.change('x', hook);
      seen.push(await this.find('x'));
    };
  }
  @Module({ providers: [{ provide: Hooks, [kind]: kind === 'useClass' ? Hooks : () => new Hooks() }] })
  class Feature {}
  const { cluster } = await start({ imports: [Feature] });
  await cluster.close();
  expect(seen).toEqual(hooks);
});

it('uses the cache that its own module provides', async () => {
  const own = { wrap: () => 'own' };
  const { app } = await start({ providers: [Prices, { provide: GwyhCache, useValue: own }] });
  expect(await app.get(Prices).find('x')).toBe('own');
});

describe('a misuse', () => {
  it('fails the startup if GwyhCacheModule is missing', async () => {
    const starting = Test.createTestingModule({ providers: [Prices] }).compile();
    await expect(starting).rejects.toThrow('import GwyhCacheModule.forRoot()');
  });

  // Some releases of Nest look for a request-scoped provider's dependencies only when they create it.
  it('fails by the first request if GwyhCacheModule is missing for a request-scoped provider', async () => {
    const providers = [{ provide: Prices, useClass: Prices, scope: Scope.REQUEST }];
    const starting = Test.createTestingModule({ providers }).compile();
    await expect(starting.then(app => app.resolve(Prices))).rejects.toThrow('import GwyhCacheModule.forRoot()');
  });

  const cached = GwyhCached({ key });
  it.each([
    ['no key', () => GwyhCached({}), /"key".*use a string, or a function/],
    [
      'an unknown option',
      () => GwyhCached({ key, ttl: 5 }),
      'Option "ttl" is invalid: there is no such option. Did you mean "ttlMs"?',
    ],
    ['nothing to invalidate', () => GwyhInvalidates({}), '"keys", "tags" or both'],
    ['a class', () => cached(Prices), 'on Prices is misplaced'],
    ['a property', () => cached(Prices.prototype, 'field'), 'Prices.field is misplaced'],
    ['a getter', () => cached(Prices.prototype, 'size', { get() {} }), 'Prices.size is misplaced'],
    ['a static method', () => cached(Prices, 'all', { async value() {} }), 'Prices.all is misplaced'],
    ['a generator', () => cached(Prices.prototype, 'all', { async *value() {} }), 'returns a promise'],
    ['two keys', () => cached(Prices.prototype, 'find', { async value() {} }), 'has @GwyhCached() twice'],
    [
      'a synchronous method',
      () =>
        class {
          static {
            Reflect.defineMetadata('design:returntype', Number, this.prototype, 'count');
            cached(this.prototype, 'count', { value: () => 1 });
          }
        },
      'returns a promise. Make it async',
    ],
  ])('fails when the class is defined: %s', (_name, define, message) => {
    expect(define).toThrow(message);
  });

  it('fails the call on an instance that Nest does not know', async () => {
    await expect(new Prices().find('x')).rejects.toThrow('@GwyhCached() on Prices.find has no cache');
  });

  it('fails the call of a method that returns an Observable', async () => {
    class Streams {
      @GwyhCached({ key: 'k' })
      find() {
        return of(1);
      }
    }
    const { app } = await start({ providers: [Streams] });
    await expect(app.get(Streams).find()).rejects.toThrow('Return lastValueFrom()');
  });
});

const ask = (app, id) =>
  lastValueFrom(app.get(GwyhClientProxy).send('price.find', new GwyhRecordBuilder(id).setKey(id).build()));

it('a request with a key and a cached handler load once in the whole cluster', async () => {
  @Controller()
  class Owner extends Prices {
    @MessagePattern('price.find')
    handle(@Payload() id) {
      return this.find(id);
    }
  }
  const { cluster, apps } = await start({ controllers: [Owner] }, 4);
  const ids = [...'abcdefghijkl'];
  async function readAll(readers) {
    database.reads = 0;
    const prices = await Promise.all(readers.flatMap(app => ids.map(id => ask(app, id))));
    return { prices: [...new Set(prices)], loads: database.reads };
  }
  expect(await readAll(apps)).toEqual({ prices: [1], loads: 12 });
  expect(await readAll(apps)).toEqual({ prices: [1], loads: 0 });
  for (const id of ids) await apps[0].get(Owner).change(id, 2);
  await cluster.settle();
  expect(await readAll(apps)).toEqual({ prices: [2], loads: 12 });
  const { entries } = apps[3].get(GwyhCache).stats();
  await cluster.stop(apps[3]);
  await cluster.settle();
  expect(await readAll(apps.slice(0, 3))).toEqual({ prices: [2], loads: entries });
});

describe('keysOf and tagsOf', () => {
  class Users {
    @GwyhInvalidates({ keys: ['list'], keysOf: user => [`user:${user.id.toFixed()}`], tagsOf: (_, __, team) => [team] })
    async create(user, _team) {
      return user;
    }

    @GwyhInvalidates({ keysOf: () => [] })
    write(work) {
      return work();
    }
  }

  it.each([
    [{ id: 7 }, 'fulfilled', []],
    [null, 'fulfilled', ['user:7', 'team']],
    [undefined, 'fulfilled', ['user:7', 'team']],
    [{}, 'rejected', ['user:7']],
  ])('with the result %j, the call is %s and leaves %j', async (user, status, left) => {
    const { cluster, apps } = await start({ providers: [Users] }, 2);
    const cache = apps[1].get(GwyhCache);
    const keys = ['list', 'user:7', 'team'];
    for (const each of keys) await cache.wrap(each, () => 'old', { tags: [each] });
    expect(await Promise.allSettled([apps[0].get(Users).create(user, 'team')])).toMatchObject([{ status }]);
    await cluster.settle();
    expect(keys.filter(each => cache.has(each))).toEqual(left);
  });

  it('cache.transaction() stores nothing within a method that has only keysOf', async () => {
    const { app } = await start({ providers: [Users] });
    const cache = app.get(GwyhCache);
    await app.get(Users).write(() => cache.transaction(() => cache.wrap('new row', () => 1)));
    expect(cache.has('new row')).toBe(false);
  });
});

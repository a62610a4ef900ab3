import { CACHE_MANAGER, CacheInterceptor, CacheModule } from '@nestjs/cache-manager';
import { Controller, Get, Inject, Param, UseInterceptors } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { Exclude, instanceToPlain } from 'class-transformer';
import { Keyv } from 'keyv';
import { Keyv as Keyv5 } from 'keyv-5';
import { firstValueFrom, of, Subject, tap } from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../../lib/index.js';
import { moduleOf, startCluster } from '../../nest/applications.js';

class Account {
  name = 'a';
  @Exclude() hash = 'secret';
}

function importsOf(wrap = store => store, options = {}, storeOptions = { classes: [Account] }) {
  const useFactory = node => ({ stores: [wrap(new GwyhKeyvStore(node, storeOptions))], ttl: 60_000, ...options });
  return [GwyhModule.forRoot({ service: 'shop' }), CacheModule.registerAsync({ inject: [GwyhNode], useFactory })];
}

async function start(imports, useFactory = () => 0) {
  const providers = [{ provide: 'USER', inject: [CACHE_MANAGER], useFactory }];
  const cluster = await startCluster(2, () => Test.createTestingModule({ imports, providers }).compile());
  const [a, b] = cluster.apps.map(app => app.get(CACHE_MANAGER));
  return { cluster, a, b };
}

async function use(cache) {
  const results = [];
  for (const [key, value] of Object.entries([{ value: 5, expires: 1 }, '{"value":1}', ':text', 0, null]))
    results.push(await cache.wrap(key, () => value), await cache.wrap(key, () => 'miss'), await cache.get(key));
  await cache.mset([{ key: 'm', value: [1], ttl: 500 }]);
  await cache.set('lasting', 1, Infinity);
  results.push(
    await cache.mget(['m', 'absent']),
    await cache.ttl('m'),
    await cache.ttl('0'),
    await cache.ttl('lasting'),
  );
  await cache.mdel(['m']);
  return [...results, await cache.get('m'), await cache.clear(), await cache.get('0')];
}

const setEarly = cache => cache.set('k', new Account()).then(async () => ({ hit: await cache.get('k') }));

describe.each([
  ['the store', store => store],
  ['Keyv 6 around the store', store => new Keyv(store)],
  ['Keyv 6 with a namespace', store => new Keyv(store, { namespace: 'users' })],
  ['Keyv 5 around the store', store => new Keyv5(store)],
  ['Keyv 5 without a namespace', store => new Keyv5({ store, namespace: undefined })],
])('%s', (_name, wrap) => {
  it('answers as the default store does', async () => {
    const { a } = await start(importsOf(wrap));
    const plain = await Test.createTestingModule({ imports: [CacheModule.register({ ttl: 60_000 })] }).compile();
    vi.useFakeTimers({ toFake: ['Date'] });
    onTestFinished(() => void vi.useRealTimers());
    expect(await use(a)).toEqual(await use(plain.get(CACHE_MANAGER)));
  });

  it('hides excluded fields in each kind of read on another replica', async () => {
    const { a, b } = await start(importsOf(wrap));
    await a.set('user:1', new Account());
    const [[key, iterated]] = await Array.fromAsync(b.stores[0].iterator());
    const [raw] = await b.stores[0].getManyRaw([key]);
    const reads = [await b.get(key), ...(await b.mget([key])), await b.wrap(key, () => 0), iterated, raw.value];
    expect([key, ...instanceToPlain(reads)]).toEqual(['user:1', ...Array(5).fill({ name: 'a' })]);
  });

  it('shows no excluded field of a value that is set while the providers are created', async () => {
    const { cluster, a } = await start(importsOf(wrap), setEarly);
    const reads = [cluster.apps[0].get('USER').hit, await a.get('k')];
    expect(instanceToPlain(reads).map(read => read?.hash)).toEqual([undefined, undefined]);
  });
});

it('a Keyv that encrypts fails the start', async () => {
  const encryption = { encrypt: text => text, decrypt: text => text };
  await expect(start(importsOf(store => new Keyv({ store, encryption })))).rejects.toThrow('Pass the store itself');
});

it("a direct write without a TTL gets the module's", async () => {
  const { a } = await start(importsOf(undefined, { ttl: '500' }));
  await a.stores[0].set('k', 1);
  expect((await a.ttl('k')) - Date.now()).toSatisfy(ms => ms > 0 && ms <= 500);
});

const readFlag = cache => ({
  async onModuleInit() {
    this.flag = await cache.get('flag');
  },
});

it("a new replica reads the others' state in onModuleInit()", async () => {
  const { cluster, a } = await start(importsOf(), readFlag);
  await a.set('flag', 'on');
  expect((await cluster.add()).get('USER').flag).toBe('on');
});

it('a testing module that is only compiled reads what it has written', async () => {
  const cluster = await startCluster(1, moduleOf({}));
  const imports = [GwyhModule.forRoot({ service: 'shop', network: cluster.network }), importsOf()[1]];
  const module = await Test.createTestingModule({ imports }).compile();
  onTestFinished(() => module.close());
  const cache = module.get(CACHE_MANAGER);
  expect([await cache.wrap('k', () => 1), await cache.wrap('k', () => 2), module.get(GwyhNode).isRunning]).toEqual([
    1,
    1,
    false,
  ]);
});

/** Its method comes from no file of a package, and its class has a name that says nothing. */
function bundledInterceptor() {
  class Xe extends CacheInterceptor {
    override async intercept(context, next) {
      const key = await this.trackBy(context);
      const value = await this.cacheManager.get(key);
      this.setHeadersWhenHttp(context, value);
      return value ? of(value) : next.handle().pipe(tap(page => void this.cacheManager.set(key, page)));
    }
  }
  return Xe;
}

async function listen(storeOptions = {}, interceptor = CacheInterceptor) {
  const source = new Subject();
  let loads = 0;
  @Controller()
  class Shop {
    constructor(@Inject(CACHE_MANAGER) private readonly cache) {}

    @Get('page/:id')
    @UseInterceptors(interceptor)
    page(@Param('id') id) {
      loads++;
      if (id === 'awaited') return firstValueFrom(source);
      return id === 'slow' ? source : { id };
    }

    @Get('row')
    async row() {
      const read = async () => (await undefined, await this.cache.get('row'));
      if ((await read()) !== undefined) return;
      await this.cache.set('row', await new Promise(resolve => source.subscribe(resolve)));
    }
  }
  const root = moduleOf({ imports: importsOf(undefined, {}, storeOptions), controllers: [Shop] });
  const cluster = await startCluster(2, () => NestFactory.create(root, { logger: false }));
  for (const app of cluster.apps) await app.listen(0, '127.0.0.1');
  const get = async (index, path) => (await fetch(`${await cluster.apps[index].getUrl()}/${path}`)).text();
  return { cluster, source, get, loads: () => loads, cache: cluster.apps[1].get(CACHE_MANAGER) };
}

describe('a minified bundle', () => {
  class Ye extends bundledInterceptor() {
    override intercept(context, next) {
      return this.reflector.get('uncached', context.getHandler()) ? next.handle() : super.intercept(context, next);
    }
  }

  it.each([
    ['inherits', bundledInterceptor()],
    ['overrides', Ye],
  ])('keeps pages apart from state if a subclass of CacheInterceptor %s intercept()', async (_how, interceptor) => {
    const { cache, get } = await listen({ maxEntries: 3 }, interceptor);
    await cache.set('revoked', true);
    for (let id = 0; id < 5; id++) await get(1, `page/${id}`);
    expect([await cache.get('/page/4'), await cache.get('revoked')]).toEqual([{ id: '4' }, true]);
  });

  it('keeps a value as state that such a subclass reads and sets itself', async () => {
    class Ze extends bundledInterceptor() {
      override async intercept(_context, next) {
        if (!(await this.cacheManager.get('seen'))) await this.cacheManager.set('seen', true);
        return next.handle();
      }
    }
    const { cache, get } = await listen({ maxEntries: 3 }, Ze);
    await get(1, 'page/1');
    for (let i = 0; i < 5; i++) await cache.wrap(`${i}`, () => i);
    expect(await cache.get('seen')).toBe(true);
  });

  it('keeps a value as state that is set after ttl()', async () => {
    const { a } = await start(importsOf(undefined, {}, { maxEntries: 3 }));
    const t = key => a.stores[0].getRaw(key);
    await { ttl: t }.ttl('attempts');
    await a.set('attempts', 1);
    for (let i = 0; i < 5; i++) await a.wrap(`${i}`, () => i);
    expect(await a.get('attempts')).toBe(1);
  });
});

describe('routes', () => {
  it('with CacheInterceptor run once for all replicas, and their pages evict no state', async () => {
    const { cluster, get, loads, cache } = await listen({ maxEntries: 3 });
    await cache.set('revoked', true);
    for (let id = 0; id < 5; id++)
      for (const index of [0, 1]) await get(index, `page/${id}`).then(() => cluster.network.run(10));
    expect([loads(), await cache.get('revoked')]).toEqual([5, true]);
  });

  it.each([
    ['page/slow', 0, '/page/slow'],
    ['page/awaited', 90_000, '/page/awaited'],
    ['row', 0, 'row'],
  ])('do not let a load of %s overwrite a set() %i ms later', async (path, lateMs, key) => {
    const { cluster, source, get, cache } = await listen();
    const reply = get(0, path);
    await vi.waitUntil(() => source.observed);
    await cache.set(key, 'new');
    cluster.network.advance(lateMs);
    source.next('old');
    source.complete();
    await reply.then(() => cluster.network.run(10));
    expect(await cache.get(key)).toBe('new');
  });
});

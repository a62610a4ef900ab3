import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { Test } from '@nestjs/testing';
import { Exclude, instanceToPlain } from 'class-transformer';
import { Keyv } from 'keyv';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../lib/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';

class Account {
  name = 'a';
  @Exclude() hash = 'secret';
}

class Document {
  #fields = { name: 'a' };
  toJSON() {
    return this.#fields;
  }
}

class Login {
  constructor(hash) {
    this.hash = hash;
  }
  toJSON() {
    return {};
  }
}

async function start(wrap, { size = 1, useFactory = () => 0 } = {}) {
  const warnings = [];
  const logger = { log() {}, warn: line => warnings.push(line), error: line => warnings.push(line) };
  const storesOf = node => ({ stores: [wrap(new GwyhKeyvStore(node))], ttl: 60_000 });
  const cluster = await createTestCluster(size, () => {
    const imports = [
      GwyhModule.forRoot({ logger }),
      CacheModule.registerAsync({ inject: [GwyhNode], useFactory: storesOf }),
    ];
    const providers = [{ provide: 'USER', inject: [CACHE_MANAGER], useFactory }];
    return Test.createTestingModule({ imports, providers }).compile();
  });
  onTestFinished(() => cluster.close());
  const [a, b] = cluster.apps.map(app => app.get(CACHE_MANAGER));
  return { a, b, app: cluster.apps[0], cluster, warnings };
}

describe.each([
  ['the store', store => store],
  ['a Keyv around the store', store => new Keyv(store)],
])('%s', (_name, wrap) => {
  it('keeps classes from the first set() on, and gives each reader a copy', async () => {
    const { a, warnings } = await start(wrap);
    const page = { items: [...Array(100).fill(null), new Account()] };
    await a.set('k', page);
    page.items[100].name = 'changed by the writer';
    (await a.get('k')).items[100].name = 'changed by a reader';
    const [keyv] = a.stores;
    const { value: iterated } = await keyv.iterator().next();
    const [raw] = await keyv.getManyRaw(['k']);
    const reads = [await a.get('k'), ...(await a.mget(['k'])), await a.wrap('k', () => 0), iterated[1], raw.value];
    expect(reads.map(read => instanceToPlain(read).items[100])).toEqual(Array(5).fill({ name: 'a' }));
    expect([(await a.ttl('k')) > Date.now(), warnings]).toEqual([true, []]);
  });

  it('keeps the class of a value that is set in onModuleInit()', async () => {
    const useFactory = cache => ({
      async onModuleInit() {
        await cache.set('k', new Account());
        this.hit = await cache.get('k');
      },
    });
    const { app } = await start(wrap, { useFactory });
    expect(app.get('USER').hit).toStrictEqual(new Account());
  });

  it('shows no excluded field of a value that is set while the providers are created', async () => {
    const { app } = await start(wrap, {
      useFactory: cache => cache.set('k', new Account()).then(async () => ({ hit: await cache.get('k') })),
    });
    expect(instanceToPlain(app.get('USER')).hit?.hash).toBeUndefined();
  });

  it('spares the copy of another instance only if it is equal', async () => {
    const { a, b, cluster } = await start(wrap, { size: 2 });
    const setOnB = async account => {
      await a.set('k', new Account());
      await cluster.settle();
      await b.set('k', account);
      await cluster.settle();
      return a.get('k');
    };
    expect(await setOnB(new Account())).toStrictEqual(new Account());
    expect(await setOnB(Object.assign(new Account(), { hash: 'new' }))).toBeUndefined();
  });

  it.each([
    ['a Set', text => new Set([text])],
    ['a Map of objects', text => ({ roles: new Map([['a', { text }]]) })],
    ['a RegExp', text => [new RegExp(text)]],
    ['a URL in a Set', text => new Set([new URL(`file:///${text}`)])],
    ['a field that toJSON() omits', text => Object.assign(new Account(), { login: new Login(text) })],
    ['a field that is not enumerable', text => Object.defineProperty(new Account(), 'salt', { value: text })],
  ])('drops the copy of another instance that differs only in %s', async (_name, create) => {
    const { a, b, cluster } = await start(wrap, { size: 2 });
    const set = (cache, text) => cache.set('k', create(text)).then(() => cluster.settle());
    await set(a, 'old');
    await set(b, 'old');
    expect(await a.get('k')).toStrictEqual(create('old'));
    await set(b, 'new');
    expect(await a.get('k')).toBeUndefined();
  });

  it('stores what cannot be copied as JSON only if toJSON() decides what it shows', async () => {
    const { a, warnings } = await start(wrap);
    await a.set('documents', [new Document()]);
    await a.set('accounts', [new Document(), new Account()]);
    expect([await a.get('documents'), await a.get('accounts')]).toStrictEqual([[{ name: 'a' }], undefined]);
    expect(warnings).toEqual([expect.stringMatching(/accounts" is not cached.*"Document".*uncopyable/)]);
  });
});

import { Inject, Injectable, Logger, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { expect, it, onTestFinished } from 'vitest';
import { GwyhCache, GwyhCached, GwyhCacheModule, GwyhInvalidates, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { MemoryLogger } from '../nest/memory-logger.js';

@Module({ providers: [{ provide: 'LIMIT', useValue: '2' }], exports: ['LIMIT'] })
class SettingsModule {}

const compile = options =>
  Test.createTestingModule({
    imports: [GwyhModule.forRoot({ network: new VirtualNetwork() }), GwyhCacheModule.forRootAsync(options)],
  }).compile();

it('forRootAsync() takes the options from injected providers', async () => {
  const app = await compile({
    imports: [SettingsModule],
    inject: ['LIMIT'],
    useFactory: async (maxEntries: string) => ({ maxEntries }),
  });
  onTestFinished(() => app.close());
  await app.init();
  const cache = app.get(GwyhCache);
  const keys = ['a', 'b', 'c'];
  for (const key of keys) await cache.wrap(key, () => key);
  expect(keys.filter(key => cache.has(key))).toEqual(['b', 'c']);
});

@Injectable()
class CacheOptions {
  constructor(@Inject('LIMIT') private readonly maxEntries) {}

  async createGwyhCacheOptions() {
    return { maxEntries: this.maxEntries, ttlMs: '30d' };
  }
}

@Module({ imports: [SettingsModule], providers: [CacheOptions], exports: [CacheOptions] })
class OptionsModule {}

it.each([
  ['useClass', { imports: [SettingsModule], useClass: CacheOptions }],
  ['useExisting', { imports: [OptionsModule], useExisting: CacheOptions }],
])('forRootAsync() takes the options from %s', async (_name, options) => {
  const app = await compile(options);
  onTestFinished(() => app.close());
  await app.init();
  const cache = app.get(GwyhCache);
  const keys = ['a', 'b', 'c'];
  for (const key of keys) await cache.wrap(key, () => key);
  expect(keys.filter(key => cache.has(key))).toEqual(['b', 'c']);
  expect(app.get(CacheOptions, { each: true })).toHaveLength(1);
});

it('forRootAsync() names the method that a class lacks', async () => {
  await expect(compile({ useClass: SettingsModule })).rejects.toThrow(/"useClass".*createGwyhCacheOptions\(\)/);
  await expect(compile({ imports: [SettingsModule], useExisting: 'LIMIT' })).rejects.toThrow('Option "useExisting"');
  expect(() => compile({ useClass: 'CacheOptions' })).toThrow('use a class');
});

it('forRootAsync() fails the startup for an invalid option', async () => {
  await expect(compile({ useFactory: () => ({ ttlMs: -1 }) })).rejects.toThrow('Option "ttlMs" cannot be -1');
});

it('forRootAsync() needs a factory', () => {
  expect(() => GwyhCacheModule.forRootAsync({} as never)).toThrow('Option "useFactory"');
});

it.each([
  ['forRoot()', () => GwyhCacheModule.forRoot()],
  ['forRootAsync()', () => GwyhCacheModule.forRootAsync({ useFactory: () => ({}) })],
])('%s names the remedy if it cannot see a GwyhModule, and hides no error of that module', async (_name, create) => {
  const compileWith = (...imports) => Test.createTestingModule({ imports: [create(), ...imports] }).compile();
  const message = /GwyhCacheModule finds no GwyhNode\. Import GwyhModule\.forRoot\(\)/;
  await expect(compileWith()).rejects.toThrow(message);
  await expect(compileWith(GwyhModule.forRoot({ isGlobal: false }))).rejects.toThrow(message);
  await expect(compileWith(GwyhModule.forRoot({ name: 'edge' }))).rejects.toThrow(message);
  await expect(compileWith(GwyhModule.forRoot({ bind: 5.5 }))).rejects.toThrow('Option "bind"');
});

it("both caches warn through Nest's logger", async () => {
  const logger = new MemoryLogger();
  const previous = Logger.staticInstanceRef;
  onTestFinished(() => Logger.overrideLogger(previous));
  const imports = [GwyhModule.forRoot({ network: new VirtualNetwork(), service: 'shop' }), GwyhCacheModule.forRoot()];
  const app = await Test.createTestingModule({ imports }).setLogger(logger).compile();
  onTestFinished(() => app.close());
  await app.get(GwyhCache).wrap('k:undefined', () => 1);
  await new GwyhKeyvStore(app.get(GwyhNode)).set('k', 1, 'soon');
  expect(logger.of('warn')).toEqual([expect.stringContaining('is not cached'), expect.stringContaining('invalid TTL')]);
});

@Injectable()
class Prices {
  loads = 0;

  @GwyhCached({ key: 'price' })
  async find() {
    return ++this.loads;
  }

  @GwyhInvalidates({ keys: ['price'] })
  async change() {}
}

const withPrices = () => ({
  imports: [GwyhModule.forRoot({ bind: '127.0.0.1:0', peers: [] }), GwyhCacheModule.forRoot()],
  providers: [Prices],
});

it('a testing module that is only compiled caches and invalidates', async () => {
  const module = await Test.createTestingModule(withPrices()).compile();
  onTestFinished(() => module.close());
  const prices = module.get(Prices);
  expect([await prices.find(), await prices.find(), module.get(GwyhNode).isRunning]).toEqual([1, 1, false]);
  await prices.change();
  expect([await prices.find(), await prices.find()]).toEqual([2, 2]);
});

it('an application that is not initialized stores nothing, since it gets no invalidations', async () => {
  const app = await NestFactory.create({ module: class App {}, ...withPrices() }, { logger: false });
  onTestFinished(() => app.close());
  expect([await app.get(Prices).find(), await app.get(Prices).find()]).toEqual([1, 2]);
});

it('a unit test without the modules can list a mock of GwyhCache under its providers', async () => {
  const mock = { wrap: (_key, load) => load() };
  const providers = [Prices, { provide: GwyhCache, useValue: mock }];
  const prices = (await Test.createTestingModule({ providers }).compile()).get(Prices);
  expect([await prices.find(), await prices.find()]).toEqual([1, 2]);
});

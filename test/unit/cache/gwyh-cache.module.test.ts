import { Module } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { expect, it, onTestFinished } from 'vitest';
import { GwyhCache, GwyhCacheModule, type GwyhCacheModuleAsyncOptions } from '../../../lib/cache/index.js';
import { GwyhModule } from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

@Module({ providers: [{ provide: 'LIMIT', useValue: '2' }], exports: ['LIMIT'] })
class SettingsModule {}

const compile = (options: GwyhCacheModuleAsyncOptions) =>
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

it('forRootAsync() fails the startup for an invalid option', async () => {
  await expect(compile({ useFactory: () => ({ ttlMs: -1 }) })).rejects.toThrow('Option "ttlMs" cannot be -1');
});

it('forRootAsync() needs a factory', () => {
  expect(() => GwyhCacheModule.forRootAsync({} as never)).toThrow('Option "useFactory"');
});

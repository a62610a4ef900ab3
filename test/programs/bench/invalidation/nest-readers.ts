/** The reads of a Nest application: through cache-manager, or through a decorated method. */
import 'reflect-metadata';
import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { Module, type ModuleMetadata } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { Cache } from 'cache-manager';
import { GwyhCached, GwyhCacheModule, GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../../lib/index.js';
import { TTL_MS } from './workload.js';

export type Reader = (key: string) => Promise<unknown>;

function start({ imports = [], providers = [] }: ModuleMetadata) {
  @Module({ imports: [GwyhModule.forRoot({ bind: '127.0.0.1:0', peers: [], service: 'shop' }), ...imports], providers })
  class Application {}
  return NestFactory.createApplicationContext(Application, { logger: ['warn', 'error'] });
}

export async function readByDecorator(load: () => object): Promise<Reader> {
  class Products {
    @GwyhCached({ key: (key: string) => key })
    async find(_key: string) {
      return load();
    }
  }
  const app = await start({ imports: [GwyhCacheModule.forRoot({ ttlMs: TTL_MS })], providers: [Products] });
  const products = app.get(Products);
  return key => products.find(key);
}

/** @param redisUrl undefined for `GwyhKeyvStore`. */
export async function readByCacheManager(load: () => object, redisUrl?: string): Promise<Reader> {
  const redis = redisUrl === undefined ? undefined : (await import('@keyv/redis')).createKeyv(redisUrl);
  const useFactory = (node: GwyhNode) => ({ stores: [redis ?? new GwyhKeyvStore(node)], ttl: TTL_MS });
  const app = await start({ imports: [CacheModule.registerAsync({ inject: [GwyhNode], useFactory })] });
  const cache = app.get<Cache>(CACHE_MANAGER);
  return async key => (await cache.get(key)) ?? cache.set(key, load());
}

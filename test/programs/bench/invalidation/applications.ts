/** All that differs between the contenders: a Nest application with a local cache that its replicas invalidate. */
import 'reflect-metadata';
import { Controller, type LoggerService, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type ClientProxy, ClientsModule, EventPattern, Payload, Transport } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { type Contender, TTL_MS } from './workload.js';

/** The argument of a replica's process, as JSON. */
export interface ReplicaSetup {
  readonly contender: Contender;
  readonly replicas: number;
  /** This replica's address with gwyh, and otherwise that of Redis. */
  readonly host: string;
  readonly port: number;
  readonly seed: string;
  readonly maxEntries: number;
}

export interface Application {
  /** Whether all replicas are connected, as far as this one can know. */
  isConnected(): boolean;
  /** Stores a value in this replica only. */
  fill(key: string, value: object): unknown;
  has(key: string): boolean | Promise<boolean>;
  invalidate(key: string): Promise<unknown>;
}

/** @param onDropped called when an invalidation has reached this replica's cache. */
type Create = (setup: ReplicaSetup, logger: LoggerService, onDropped: (key: string) => void) => Promise<Application>;

const gwyh: Create = async ({ host, port, seed, replicas, maxEntries }, logger, onDropped) => {
  const { GwyhModule, GwyhNode } = await import('../../../../lib/index.js');
  const { GwyhCache, GwyhCacheModule } = await import('../../../../lib/cache/index.js');
  const { InvalidationBus } = await import('../../../../lib/cache/bus/invalidation-bus.js');
  const keys = [`hex:${'0123456789abcdef'.repeat(4)}`];
  @Module({
    imports: [
      GwyhModule.forRoot({ keys, bind: `${host}:${port}`, peers: [seed] }),
      GwyhCacheModule.forRoot({ maxEntries, ttlMs: TTL_MS }),
    ],
  })
  class GwyhApplication {}
  const app = await NestFactory.createApplicationContext(GwyhApplication, { logger });
  const node = app.get(GwyhNode);
  const cache = app.get(GwyhCache);
  // The cache has no event for a dropped key. A later subscriber of its bus is called right after it.
  InvalidationBus.of(node).subscribers.add({ topic: 'cache', apply: ({ id }) => onDropped(id), flush() {} });
  return {
    isConnected: () => node.isReady && node.members().length === replicas - 1,
    fill: (key, value) => cache.wrap(key, () => value),
    has: key => cache.has(key),
    invalidate: key => cache.invalidate(key),
  };
};

const redis: Create = async ({ host, port, maxEntries }, logger, onDropped) => {
  const { LRUCache } = await import('lru-cache');
  const cache = new LRUCache<string, object>({ max: maxEntries, ttl: TTL_MS });
  @Controller()
  class CacheController {
    @EventPattern('cache.invalidate')
    drop(@Payload() key: string): void {
      cache.delete(key);
      onDropped(key);
    }
  }
  const connection = { transport: Transport.REDIS as const, options: { host, port } };
  @Module({ imports: [ClientsModule.register([{ name: 'CLIENT', ...connection }])], controllers: [CacheController] })
  class RedisApplication {}
  const app = await NestFactory.createMicroservice(RedisApplication, { ...connection, logger });
  await app.listen();
  const client = app.get<ClientProxy>('CLIENT');
  await client.connect();
  return {
    isConnected: () => true,
    fill: (key, value) => cache.set(key, value),
    has: key => cache.has(key),
    invalidate(key) {
      cache.delete(key);
      return lastValueFrom(client.emit('cache.invalidate', key), { defaultValue: undefined });
    },
  };
};

/** Without a shared layer, so that it does the same job as the others. */
const bentocache: Create = async ({ host, port, maxEntries }, logger, onDropped) => {
  const { BentoCache, bentostore } = await import('bentocache');
  const { memoryDriver } = await import('bentocache/drivers/memory');
  const { redisBusDriver } = await import('bentocache/drivers/redis');
  @Module({})
  class BentocacheApplication {}
  await NestFactory.createApplicationContext(BentocacheApplication, { logger });
  const store = bentostore()
    .useL1Layer(memoryDriver({ maxItems: maxEntries }))
    .useBus(redisBusDriver({ connection: { host, port } }));
  const cache = new BentoCache({ default: 'store', stores: { store }, ttl: TTL_MS });
  // The key is dropped in the same call, right after this event.
  cache.on('bus:message:received', ({ message }) => onDropped(message.keys[0]!));
  return {
    isConnected: () => true,
    fill: (key, value) => cache.set({ key, value, skipBusNotify: true }),
    has: key => cache.has({ key }),
    invalidate: key => cache.delete({ key }),
  };
};

export const APPLICATIONS: Record<Contender, Create> = { gwyh, redis, bentocache };

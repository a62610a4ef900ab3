/** All that differs between the contenders. Each imports only its own libraries. */
import type { DynamicModule, INestApplication, ModuleMetadata, Provider } from '@nestjs/common';
import type { Cache } from 'cache-manager';
import type { Database, DatabaseAddress, Offer } from './database.js';
import { type Contender, PRODUCTS, REPLICAS, TTL_MS } from './workload.js';

/** The argument of a replica's process, as JSON. */
export interface ReplicaSetup {
  readonly contender: Contender;
  readonly database: DatabaseAddress;
  readonly redisPort: number | undefined;
  /** That of gwyh's first replica. */
  readonly port: number;
  readonly isFirst: boolean;
}

export abstract class Catalog {
  abstract findOffers(product: number): Promise<Offer[]>;
  abstract raisePrice(product: number): Promise<number>;
}

interface Parts extends Pick<ModuleMetadata, 'imports'> {
  readonly catalog: Provider<Catalog>;
  /** Whether the replica has found the others, if it has to. */
  isConnected?(app: INestApplication): boolean;
}

type Create = (database: Database, setup: ReplicaSetup) => Promise<Parts>;

const keyOf = (product: number): string => `offers:${product}`;

const none: Create = async database => ({ catalog: { provide: Catalog, useValue: database } });

async function onCacheManager(database: Database): Promise<Provider<Catalog>> {
  const { CACHE_MANAGER } = await import('@nestjs/cache-manager');
  const useFactory = (cache: Cache): Catalog => ({
    findOffers: product => cache.wrap(keyOf(product), () => database.findOffers(product)),
    async raisePrice(product) {
      const cents = await database.raisePrice(product);
      await cache.del(keyOf(product));
      return cents;
    },
  });
  return { provide: Catalog, inject: [CACHE_MANAGER], useFactory };
}

async function inCluster({ port, isFirst }: ReplicaSetup, cacheModule: DynamicModule): Promise<Omit<Parts, 'catalog'>> {
  const { GwyhModule, GwyhNode } = await import('../../../../lib/index.js');
  const gwyhModule = GwyhModule.forRoot({
    service: 'shop',
    keys: [`hex:${'0123456789abcdef'.repeat(4)}`],
    bind: `127.0.0.1:${isFirst ? port : 0}`,
    peers: isFirst ? [] : [`127.0.0.1:${port}`],
  });
  return {
    imports: [gwyhModule, cacheModule],
    isConnected: app => app.get(GwyhNode).isReady && app.get(GwyhNode).members().length === REPLICAS - 1,
  };
}

const redis: Create = async (database, { redisPort }) => {
  const { CacheModule } = await import('@nestjs/cache-manager');
  const { createKeyv } = await import('@keyv/redis');
  return {
    imports: [CacheModule.register({ stores: [createKeyv(`redis://127.0.0.1:${redisPort}`)], ttl: TTL_MS })],
    catalog: await onCacheManager(database),
  };
};

const store: Create = async (database, setup) => {
  const { CacheModule } = await import('@nestjs/cache-manager');
  const { GwyhNode } = await import('../../../../lib/index.js');
  const { GwyhKeyvStore } = await import('../../../../lib/cache/index.js');
  const cacheModule = CacheModule.registerAsync({
    inject: [GwyhNode],
    useFactory: node => ({ stores: [new GwyhKeyvStore(node)], ttl: TTL_MS }),
  });
  return { ...(await inCluster(setup, cacheModule)), catalog: await onCacheManager(database) };
};

const lru: Create = async (database, { redisPort }) => {
  const { LRUCache } = await import('lru-cache');
  const { Redis } = await import('ioredis');
  const cache = new LRUCache<string, Offer[]>({ max: PRODUCTS, ttl: TTL_MS });
  const publisher = new Redis(redisPort!, '127.0.0.1');
  const subscriber = publisher.duplicate();
  subscriber.on('message', (_channel: string, key: string) => cache.delete(key));
  await subscriber.subscribe('invalidations');
  const useValue: Catalog = {
    async findOffers(product) {
      const cached = cache.get(keyOf(product));
      if (cached !== undefined) return cached;
      const offers = await database.findOffers(product);
      cache.set(keyOf(product), offers);
      return offers;
    },
    async raisePrice(product) {
      const cents = await database.raisePrice(product);
      cache.delete(keyOf(product));
      await publisher.publish('invalidations', keyOf(product));
      return cents;
    },
  };
  return { catalog: { provide: Catalog, useValue } };
};

const gwyh: Create = async (database, setup) => {
  const { GwyhCached, GwyhCacheModule, GwyhInvalidates } = await import('../../../../lib/cache/index.js');
  class DecoratedCatalog implements Catalog {
    @GwyhCached({ key: keyOf })
    findOffers(product: number): Promise<Offer[]> {
      return database.findOffers(product);
    }

    @GwyhInvalidates({ keys: (product: number) => [keyOf(product)] })
    raisePrice(product: number): Promise<number> {
      return database.raisePrice(product);
    }
  }
  const cacheModule = GwyhCacheModule.forRoot({ ttlMs: TTL_MS, distribute: setup.contender === 'distribute' });
  return { ...(await inCluster(setup, cacheModule)), catalog: { provide: Catalog, useClass: DecoratedCatalog } };
};

/** Shows what the modules cost an application that never calls them: the heartbeats, and the scope of each handler. */
const idle: Create = async (database, setup) => ({ ...(await gwyh(database, setup)), ...(await lru(database, setup)) });

export const CATALOGS: Record<Contender, Create> = { none, redis, lru, idle, gwyh, distribute: gwyh, store };

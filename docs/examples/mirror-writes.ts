import { CACHE_MANAGER } from '@nestjs/cache-manager';
import type { Provider } from '@nestjs/common';
import { type Cache, createCache } from 'cache-manager';
import type { Store } from 'express-session';
import type { Keyv } from 'keyv';
import { GwyhNode } from 'nestjs-gwyh';

export const CACHE_MIRROR = Symbol('CACHE_MIRROR');

const WRITES = ['set', 'mset', 'del', 'mdel', 'clear'] as const;

/**
 * A provider that repeats each write of CacheModule in a second store, which it never reads.
 * Listing both in `stores` would read the second after a miss, where the last version has left stale values.
 *
 * Step 1: mirrorCache(node => new Keyv(new GwyhKeyvStore(node)), 60_000)
 * Step 2: await app.get(CACHE_MIRROR).clear()
 * Step 3: mirrorCache(() => createKeyv('redis://cache'), 60_000)
 *
 * @param ttl The `ttl` of your CacheModule, in milliseconds.
 */
export function mirrorCache(createStore: (node: GwyhNode) => Keyv, ttl?: number): Provider {
  return {
    provide: CACHE_MIRROR,
    inject: [CACHE_MANAGER, GwyhNode],
    useFactory(cache: Cache, node: GwyhNode) {
      const store = createStore(node);
      const mirror = createCache({ stores: [store], ttl });
      for (const name of WRITES) {
        const writes: Function[] = [cache[name], mirror[name]];
        cache[name] = async (...args: unknown[]) => (await Promise.all(writes.map(write => write(...args))))[0];
      }
      return store;
    },
  };
}

/**
 * Repeats each write of a session store in a second one.
 *
 * Step 1: mirrorSessions(redisStore, new CacheSessionStore(createCache({ stores: [app.get(CACHE_MIRROR)] })))
 * Step 3: mirrorSessions(cacheSessionStore, redisStore)
 */
export function mirrorSessions(store: Store, mirror: Store) {
  const set = store.set.bind(store);
  const destroy = store.destroy.bind(store);
  store.set = (id, data, done) => set(id, data, error => (error ? done?.(error) : mirror.set(id, data, done)));
  store.destroy = (id, done) => destroy(id, error => (error ? done?.(error) : mirror.destroy(id, done)));
}

import { CACHE_TYPES } from '../cache/base/invalidation.js';
import { InvalidationBus } from '../cache/bus/invalidation-bus.js';
import type { GwyhCache, GwyhCacheStats } from '../cache/index.js';
import type { CacheStatus, GwyhNode } from '../runtime/index.js';

export interface CacheReadings {
  /** The cache that the application has passed has no `cache` label. */
  readonly cacheStats: readonly { readonly labels: { cache?: string }; readonly stats: GwyhCacheStats }[];
  readonly cacheStatuses: readonly CacheStatus[];
}

/** @param allPassed the caches of all sources of the registry. They have their own series, and must not count twice. */
export function readCaches(node: GwyhNode, passed: unknown, allPassed: readonly unknown[]): CacheReadings {
  const bus = InvalidationBus.find(node);
  const except = allPassed.filter(hasStats).map(cache => cache['storage']);
  // An object of the application's own may stand for any of its caches.
  const isSummed = hasStats(passed) && passed['storage'] === undefined;
  const others = Object.values(bus?.totals ?? {}).flatMap(totals => {
    const stats = isSummed && totals.topic === 'cache' ? undefined : totals.stats(except);
    return stats === undefined ? [] : [{ labels: { cache: CACHE_TYPES[totals.topic] }, stats }];
  });
  const own = hasStats(passed) ? [{ labels: {}, stats: passed.stats() }] : [];
  return { cacheStats: [...own, ...others], cacheStatuses: bus?.status() ?? [] };
}

/** The `stats` of a Keyv store are no function. */
function hasStats(cache: unknown): cache is GwyhCache {
  return typeof (cache as Partial<GwyhCache> | undefined)?.stats === 'function';
}

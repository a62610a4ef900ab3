import { GwyhArgumentError, type GwyhNode, parseOptions } from '../../runtime/index.js';
import { GwyhCacheNamespace } from './cache-namespace.js';
import { CACHE_OPTIONS, type GwyhCacheOptions, withCacheDefaults } from '../base/cache-options.js';
import { pathOf } from '../base/invalidation.js';
import type { GwyhCacheStats } from '../base/cache-stats.js';
import { LoadingCache } from './loading-cache.js';

/**
 * An in-process cache whose invalidations reach all instances. Values leave the process only with `distribute`.
 *
 * @publicApi
 */
export class GwyhCache extends GwyhCacheNamespace {
  /** Throws a GwyhOptionsError for an unknown or invalid option. */
  constructor(node: GwyhNode, options: GwyhCacheOptions = {}) {
    const settings = parseOptions(options, CACHE_OPTIONS);
    const { namespace } = settings;
    const storage = new LoadingCache(node, withCacheDefaults(node, settings));
    super(storage, namespace === undefined ? [] : [pathOf('', namespace)]);
  }

  /**
   * Runs `work`, which must begin and end a database transaction, and returns its result. Its invalidations are sent
   * again when it ends. Its loads are its own, and are stored only if it succeeds. Rejects with the error of `work`,
   * or after the commit with a GwyhUnconfirmedError, if an invalidation with `confirm` was not confirmed. Rejects with
   * a GwyhError if `work` returns an Observable.
   */
  async transaction<T>(work: () => T | PromiseLike<T>): Promise<T> {
    if (typeof work !== 'function') throw new GwyhArgumentError('work', work, 'use a function.');
    return this.storage.writer.transaction(async () => work(), { isOrmMethod: false }) as Promise<T>;
  }

  /** A snapshot of this instance's counters, for all namespaces together. */
  stats(): GwyhCacheStats {
    return this.storage.stats();
  }

  /** Releases a cache that its node outlives. Afterwards every read calls its loader; invalidations are still sent. */
  close(): void {
    this.storage.close();
  }
}

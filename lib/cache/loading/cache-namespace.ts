import { GwyhArgumentError, parseOptions } from '../../runtime/index.js';
import {
  checkString,
  INVALIDATE_OPTIONS,
  type InvalidateOptions,
  parseStrings,
  WRAP_OPTIONS,
  type WrapOptionsFor,
} from '../base/cache-options.js';
import { slotOf } from './entry-table.js';
import { ALL, idOf, type Invalidation, namespaceTag, pathOf } from '../base/invalidation.js';
import type { LoadingCache } from './loading-cache.js';

const NO_OPTIONS = {};

/**
 * A part of a `GwyhCache` with its own keys and tags. Invalid arguments cause a GwyhArgumentError.
 *
 * @publicApi
 */
export class GwyhCacheNamespace {
  private readonly path: string;

  /** @param paths The paths of the enclosing namespaces and of this one. Empty for the root. */
  protected constructor(
    protected readonly storage: LoadingCache,
    private readonly paths: readonly string[],
  ) {
    this.path = paths.at(-1) ?? '';
  }

  /**
   * Returns the cached value, or calls the loader and caches its result. Concurrent calls share one load, with the
   * options of the first. Errors, `undefined`, and loads that an invalidation overtook are not cached.
   */
  wrap<T>(key: string, loader: () => T | PromiseLike<T>, options: WrapOptionsFor<T> = NO_OPTIONS): Promise<T> {
    // Not async, because that would make each hit more expensive.
    const value = typeof key === 'string' ? this.storage.getFresh(slotOf(this.path, key)) : undefined;
    if (value !== undefined) return Promise.resolve(value as T);
    return getStaleOrLoad(this.storage, this.paths, key, loader, options) as Promise<T>;
  }

  /** Whether `wrap()` would return a cached value now. */
  has(key: string): boolean {
    return this.storage.has(slotOf(this.path, checkString('key', key)));
  }

  /**
   * Drops a key here at once, and then on all other instances. Call it after the write has committed. Starts the node
   * if necessary, and resolves when the node has accepted the message. Rejects if the node is closed or fails to start.
   *
   * With `confirm`, resolves when every live member has dropped the key, or rejects with a GwyhUnconfirmedError.
   */
  async invalidate(key: string, options?: InvalidateOptions): Promise<void> {
    await this.publish({ kind: 'key', id: idOf(this.path, checkString('key', key)) }, options);
  }

  /** Like `invalidate()`, for the entries of this namespace that have the tag. */
  async invalidateTag(tag: string, options?: InvalidateOptions): Promise<void> {
    await this.publish({ kind: 'tag', id: idOf(this.path, checkString('tag', tag)) }, options);
  }

  /** Like `invalidate()`, for all entries, including those of nested namespaces. */
  async clear(options?: InvalidateOptions): Promise<void> {
    await this.publish(this.path === '' ? ALL : { kind: 'tag', id: namespaceTag(this.path) }, options);
  }

  /** A view that shares this cache's options and size bound. It holds no resources, so one per request is fine. */
  namespace(name: string): GwyhCacheNamespace {
    return new GwyhCacheNamespace(this.storage, [...this.paths, pathOf(this.path, checkString('namespace', name))]);
  }

  private publish(invalidation: Invalidation, options: InvalidateOptions = {}): Promise<void> {
    return this.storage.client.invalidate(invalidation, parseOptions(options, INVALIDATE_OPTIONS));
  }
}

/** The rest of `wrap()`: checks its arguments, adds the cache's defaults, and turns names into ids. */
async function getStaleOrLoad(
  storage: LoadingCache,
  paths: readonly string[],
  key: string,
  loader: () => unknown,
  options: unknown,
): Promise<unknown> {
  checkString('key', key);
  if (typeof loader !== 'function') throw new GwyhArgumentError('loader', loader, 'use a function.');
  const { tags = [], ...own } = parseOptions(options, WRAP_OPTIONS);
  const { ttlMs, staleMs, loadTimeoutMs, sourceLagMs } = { ...storage.settings.loadDefaults, ...own };
  const path = paths.at(-1) ?? '';
  const idsOf = (names: readonly string[]): string[] => names.map(name => idOf(path, name));
  const isComputed = typeof tags === 'function';
  return storage.getStaleOrLoad({
    id: idOf(path, key),
    slot: slotOf(path, key),
    key,
    loader,
    tags: paths.map(namespaceTag).concat(isComputed ? [] : idsOf(tags)),
    computeTags: isComputed ? value => idsOf(parseStrings(tags(value), 'tags()')) : undefined,
    ttlMs,
    staleMs,
    loadTimeoutMs,
    sourceLagMs,
  });
}

import { storageOf } from '../api/cache-namespace.js';
import type { LoadingCache } from '../api/loading-cache.js';
import { idOf, quoteKey } from '../base/invalidation.js';
import type { Call } from './method-decoration.js';

/** A method's first calls are all watched. Later only a few in a row are, so that a hit pays for little more than a count. */
const FIRST_CALLS = 10_000;
const WATCHED_CALLS = 10;
const SKIPPED_CALLS = 1_000;

const MAX_KEYS = 1_000;

/** The class that has last read each key, by its id. */
type Readers = Map<string, Function>;

/** Watches one cached method, and warns once if two classes that have it read the same entry. */
export class InheritedReads {
  private toWatch = FIRST_CALLS;
  private toSkip = 0;
  /** A cache is listed from its first read by a subclass. */
  private readonly caches = new WeakMap<LoadingCache, Readers | 'warned'>();

  constructor(private readonly declaringClass: Function) {}

  record(call: Call, key: string): void {
    if (this.toSkip > 0) this.toSkip--;
    else this.watch(call, key);
  }

  private watch({ cache, instance, label }: Call, key: string): void {
    if (--this.toWatch === 0) {
      this.toWatch = WATCHED_CALLS;
      this.toSkip = SKIPPED_CALLS;
    }
    const storage = storageOf(cache);
    // A Proxy around the provider may wrap the function that `instance.constructor` returns.
    const reader: unknown = Object.getPrototypeOf(instance)?.constructor;
    if (storage === undefined || typeof reader !== 'function' || typeof key !== 'string') return;
    if (reader !== this.declaringClass && !this.caches.has(storage)) this.caches.set(storage, new Map());
    const readers = this.caches.get(storage);
    if (readers === undefined || readers === 'warned') return;
    const id = idOf(cache['path'], key);
    const previous = readers.get(id) ?? reader;
    if (readers.size >= MAX_KEYS) readers.clear();
    readers.set(id, reader);
    if (previous === reader) return;
    this.caches.set(storage, 'warned');
    storage.settings.logger.warn(
      'GWYH_CACHE_KEY_INHERITED',
      `${nameOf(previous)} and ${nameOf(reader)} both read the cache key ${quoteKey(key)} through ${label}, so each ` +
        "can get the other's values. Add what sets them apart to the key, as in key(id) { return `${this.table}:${id}`; }. " +
        'If they are meant to share entries, add "GWYH_CACHE_KEY_INHERITED" to "mutedWarnings".',
    );
  }
}

function nameOf(type: Function): string {
  return type.name || 'an anonymous class';
}

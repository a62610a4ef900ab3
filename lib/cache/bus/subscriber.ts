import type { GwyhCacheStats } from '../base/cache-stats.js';
import type { Invalidation, MemberId, CacheTopic } from '../base/invalidation.js';
import type { Moment } from '../base/moment.js';
import type { FlushReason } from './flush-log.js';

/** What a tool may learn about an entry. */
export interface EntryFacts {
  readonly since: Moment;
  /** The ids of its tags, and of the keys that its loader has read. */
  readonly tags: readonly string[];
  readonly keysRead: readonly string[];
  /** Until it is no longer served, or Infinity. */
  readonly expiresInMs: number;
}

/** A cache, as the bus sees it. */
export interface Subscriber {
  readonly topic: CacheTopic;
  /** @param from undefined for the subscriber's own invalidation. */
  apply(invalidation: Invalidation, from?: MemberId): void;
  /**
   * Invalidations may have been missed.
   * @param before a sequence number. The values whose loads began later are kept.
   */
  flush(reason: FlushReason, before?: number): void;
  /** Whether an invalidation within this outermost namespace may concern the cache. */
  uses(path: string): boolean;
  keysWithTag?(tag: string): string[];
  stats(): GwyhCacheStats;
  /** Includes a hidden entry. Counts as no read, and does not make the entry recently used. */
  inspect(id: string): EntryFacts | undefined;
  /** Tools ask only a GwyhCache, since the Keyv store's tags have no names. */
  countWithTag?(tag: string): number;
  /** The ids of the keys or tags that it holds. */
  ids(kind: 'key' | 'tag'): Iterable<string>;
}

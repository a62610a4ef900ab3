/**
 * The caches of one type on one node, added up. Counters are cumulative. Contains neither keys nor values.
 *
 * @publicApi
 */
export interface CacheStatus {
  /** The class of the caches. */
  readonly type: 'GwyhCache' | 'GwyhKeyvStore';
  /**
   * - `partitioned`: members may be cut off, so their invalidations may not arrive. This wins over `behind`.
   * - `behind`: a message has named invalidations that have not arrived, so older entries are hidden.
   */
  readonly state: 'current' | 'behind' | 'partitioned';
  /** Up to eight members that have crashed or are cut off, and so keep the node `partitioned`. */
  readonly lostAddresses: readonly string[];
  /** The members in `lostAddresses` as logs name them, by service, host and address. Only while `partitioned`. */
  readonly lostNames?: readonly string[];
  /** Stored values. */
  readonly entries: number;
  /** Reads that were served from a stored value. */
  readonly hits: number;
  /** All other reads. */
  readonly misses: number;
  /** Calls of a loader. For the Keyv store, calls of `set()` that followed a miss. */
  readonly loads: number;
  /** Values that came from another replica instead of the loader. Present only with `distribute`. */
  readonly fetches?: number;
  /** Loads that stayed local despite `distribute`, by reason. Absent if none. */
  readonly unshared?: Readonly<Record<string, number>>;
  /** Hits that were compared with their loader's value. Present only with `verify`. */
  readonly checks?: number;
  /** Entries that a check has found to be wrong. Present only with `verify`. */
  readonly findings?: number;
  /** Values that were not stored, or were dropped by an invalidation that did not name them, by reason. Absent if none. */
  readonly uncached?: Readonly<Record<string, number>>;
  /** Invalidations that this node has sent. The Keyv store also sends one for each `set()` of state. */
  readonly invalidationsSent: number;
  /** Invalidations that other nodes have sent. */
  readonly invalidationsReceived: number;
  /** The flushes that have dropped entries, by reason. */
  readonly flushes: Readonly<Record<string, number>>;
  /** The latest of those: its reason, how many entries it dropped, and how many milliseconds ago. */
  readonly lastFlush?: { readonly reason: string; readonly entries: number; readonly agoMs: number };
}

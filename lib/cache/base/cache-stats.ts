/** Figures of one instance. All but `entries` and `bytes` are cumulative. */
export interface GwyhCacheStats {
  /** Stored values, including those that are no longer served, but have not been released yet. */
  entries: number;
  /** The size of the stored values. Absent if `maxBytes` is `Infinity`. */
  bytes?: number;
  /** Reads that were served from a stored value. */
  hits: number;
  /** The hits that were served after the TTL, because of `staleMs`. */
  staleHits?: number;
  /** Reads that started a load, joined one, or bypassed the cache. */
  misses: number;
  /** Calls of a loader. */
  loads: number;
  /** Values that came from another replica instead of the loader. Present only with `distribute`. */
  fetches?: number;
  /** Loads that were not stored, typically because an invalidation overtook them. */
  discardedLoads: number;
  /** Loads that took longer than `loadTimeoutMs`. */
  loadTimeouts?: number;
  /** Entries dropped by an invalidation or a flush. If a tag drops over 500, most are counted a moment later. */
  invalidated: number;
  /** Entries dropped because of `maxEntries` or `maxBytes`. */
  evictions: number;
  /** Times that the cache was flushed because it may have missed invalidations. */
  flushes: number;
  /** Entries that reads found expired because of `crashTtlMs`. Present only once a writer has crashed. */
  crashExpiries?: number;
  /** Invalidations that could not be sent. */
  sendErrors: number;
  /** Hits that were compared with their loader's value. Present only with `verify`. */
  checks?: number;
  /** Entries that a check has found to be wrong. Present only with `verify`. */
  findings?: number;
  /** Checks whose two values were equal. Present only with `verify`. */
  matchedChecks?: number;
  /** Checks that differed because of an invalidation, a transaction, a lag or a partition. Present only with `verify`. */
  explainedChecks?: number;
  /** Checks that differed, and whose entry became a finding. Present only with `verify`. */
  wrongChecks?: number;
  /** Checks that prove nothing, as when the loader fails or its value differs on every load. Present only with `verify`. */
  uncomparedChecks?: number;
}

/** The figures that a cache counts itself. `statsOf()` adds the others. */
export type Counters = Omit<GwyhCacheStats, 'entries' | 'bytes' | 'evictions' | 'crashExpiries' | 'sendErrors'> &
  Record<'staleHits' | 'loadTimeouts', number>;

export function createCounters(): Counters {
  return { hits: 0, staleHits: 0, misses: 0, loads: 0, discardedLoads: 0, loadTimeouts: 0, invalidated: 0, flushes: 0 };
}

export function statsOf(
  table: { readonly size: number; readonly bytes: number; readonly evictions: number },
  counters: Counters,
  { sendErrors, crashes }: { readonly sendErrors: number; readonly crashes: { readonly count: number | undefined } },
  maxBytes: number,
): GwyhCacheStats {
  const stats: GwyhCacheStats = { entries: table.size, ...counters, evictions: table.evictions, sendErrors };
  if (maxBytes !== Infinity) stats.bytes = table.bytes;
  if (crashes.count !== undefined) stats.crashExpiries = crashes.count;
  return stats;
}

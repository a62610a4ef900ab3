import type { GwyhCacheStats } from '../base/cache-stats.js';
import { CheckCounts } from '../base/check-counts.js';
import { FlushLog } from './flush-log.js';
import type { CacheStatus, GwyhNode } from '../../runtime/index.js';
import { CACHE_TYPES, type CacheTopic } from '../base/invalidation.js';
import type { FreshnessReport } from './freshness.js';
import type { Subscriber } from './subscriber.js';
import type { UncachedCounts } from './uncached-log.js';

/** The figures of all caches of one type on a node. */
export class Totals {
  invalidationsSent = 0;
  invalidationsReceived = 0;
  readonly flushes: FlushLog;
  readonly uncached: UncachedCounts = {};
  /** The loads that stayed local despite `distribute`, by reason. */
  readonly unshared: Record<string, number> = {};
  readonly checks = new CheckCounts();
  /** The counters of closed caches. Without them a sum would fall, which Prometheus takes for a restart. */
  private closed: GwyhCacheStats | undefined;
  /** What each cache has added to that. */
  private readonly closedByCache = new WeakMap<object, GwyhCacheStats>();

  constructor(
    private readonly node: GwyhNode,
    readonly topic: CacheTopic,
    private readonly subscribers: ReadonlySet<Subscriber>,
  ) {
    this.flushes = new FlushLog(node, topic);
  }

  addClosed(cache: Subscriber): void {
    const stats = cache.stats();
    this.closed = add(this.closed, stats);
    this.closedByCache.set(cache, stats);
  }

  /** Undefined if no such cache is open. */
  stats(except: readonly object[] = []): GwyhCacheStats | undefined {
    const open = [...this.subscribers].filter(each => each.topic === this.topic && !except.includes(each));
    if (open.length === 0) return undefined;
    const total = open.reduce((sum, each) => add(sum, each.stats()), this.closed);
    const excepted = [...new Set(except)].flatMap(each => this.closedByCache.get(each) ?? []);
    return excepted.reduce((sum, each) => add(sum, each, -1), total);
  }

  status(freshness: FreshnessReport): CacheStatus | undefined {
    const stats = this.stats();
    if (stats === undefined) return undefined;
    const { counts, last } = this.flushes;
    const now = this.node.clock.now();
    return {
      type: CACHE_TYPES[this.topic],
      ...freshness,
      entries: stats.entries,
      hits: stats.hits,
      misses: stats.misses,
      loads: stats.loads,
      fetches: stats.fetches,
      unshared: copyUnlessEmpty(this.unshared),
      checks: stats.checks,
      findings: stats.findings,
      uncached: copyUnlessEmpty(this.uncached),
      invalidationsSent: this.invalidationsSent,
      invalidationsReceived: this.invalidationsReceived,
      flushes: { ...counts },
      lastFlush: last && { reason: last.reason, entries: last.entries, agoMs: Math.round(now - last.at) },
    };
  }
}

function copyUnlessEmpty(counts: Record<string, number>): Record<string, number> | undefined {
  return Object.keys(counts).length === 0 ? undefined : { ...counts };
}

function add(earlier: GwyhCacheStats | undefined, stats: GwyhCacheStats, sign: 1 | -1 = 1): GwyhCacheStats {
  const sum = { ...earlier, ...stats };
  for (const name of Object.keys(stats) as (keyof GwyhCacheStats)[]) {
    sum[name] = (earlier?.[name] ?? 0) + sign * stats[name]!;
  }
  return sum;
}

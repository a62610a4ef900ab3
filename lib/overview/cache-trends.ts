import type { CacheStatus, NodeStatus } from '../runtime/index.js';
import { addCounts, type Counts, MIN_EVIDENCE } from './rates.js';

/** Being behind for less than this many ms is a normal part of an import or of packet loss. */
const LONG_BEHIND_MS = 5_000;

/** Flushes count as repeated within this time, ms. */
const REPEAT_WINDOW_MS = 900_000;

/** A tool that has just started knows only totals, so they also count if their mean distance is at most this, ms. */
const MEAN_REPEAT_MS = 3_600_000;

/** A member that catches up can flush once for each sender. Flushes within this time are one incident, ms. */
const INCIDENT_MS = 20_000;

/** Where their times are unknown, fewer flushes than this may all belong to one incident. */
const MIN_UNTIMED_FLUSHES = 10;

/** After this many ms without a flush, a cache has recovered. */
const RECOVERY_MS = 300_000;

/** A finding of `verify` remains a problem for this long, ms. */
const FINDING_MS = 900_000;

/** Enough for a minute, because a member is asked at most once a second. */
const MAX_FLUSH_RECORDS = 64;

export type CacheRates = Pick<
  CacheStatus,
  'hits' | 'misses' | 'loads' | 'fetches' | 'invalidationsSent' | 'invalidationsReceived'
>;

/** What successive statuses tell of a member's caches of one type. Times are the member's uptime, ms. */
export interface CacheTrend {
  /** The latest one, and its time. */
  readonly status: CacheStatus;
  readonly at: number;
  /** Per second. Needs two statuses. */
  readonly rates?: CacheRates;
  /** Every status since then has been `behind`. */
  readonly behindSince?: number;
  /** When a status first showed the latest finding. */
  readonly foundAt?: number;
  /** The flushes between two statuses by reason, with the time of the last one. */
  readonly flushes: readonly { readonly at: number; readonly counts: Counts }[];
  /** The flushes before the first status, by reason. */
  readonly untimedFlushes: Counts;
}

/** Adds a member's latest status to its trends, with rates since `first`. Undefined if it reports no caches. */
export function followCaches(
  last: NodeStatus,
  first = last,
  trends: readonly CacheTrend[] = [],
): CacheTrend[] | undefined {
  const at = last.uptimeMs;
  const seconds = (at - first.uptimeMs) / 1_000;
  return last.caches?.map(status => {
    const before = first.caches?.find(({ type }) => type === status.type);
    const known = trends.find(trend => trend.status.type === status.type && at - trend.at <= REPEAT_WINDOW_MS);
    return {
      status,
      at,
      rates: before !== undefined && seconds > 0 ? ratesOf(before, status, seconds) : undefined,
      behindSince: status.state === 'behind' ? (known?.behindSince ?? at) : undefined,
      foundAt: (status.findings ?? 0) > (known?.status.findings ?? 0) ? at : known?.foundAt,
      flushes: recordFlushes(known, status, at),
      untimedFlushes: known?.untimedFlushes ?? status.flushes,
    };
  });
}

function ratesOf(before: CacheStatus, after: CacheStatus, seconds: number): CacheRates {
  const rateOf = (name: keyof CacheRates): number => ((after[name] ?? 0) - (before[name] ?? 0)) / seconds;
  return {
    hits: rateOf('hits'),
    misses: rateOf('misses'),
    loads: rateOf('loads'),
    fetches: after.fetches === undefined ? undefined : rateOf('fetches'),
    invalidationsSent: rateOf('invalidationsSent'),
    invalidationsReceived: rateOf('invalidationsReceived'),
  };
}

function recordFlushes(
  known: CacheTrend | undefined,
  { flushes, lastFlush }: CacheStatus,
  now: number,
): CacheTrend['flushes'] {
  if (lastFlush === undefined) return [];
  const at = now - lastFlush.agoMs;
  // The times of earlier flushes are unknown.
  if (known === undefined) return [{ at, counts: { [lastFlush.reason]: 1 } }];
  const earlier = new Map(Object.entries(known.status.flushes));
  const counts = addCounts(
    Object.entries(flushes).map(([reason, count]) => ({ [reason]: count - (earlier.get(reason) ?? 0) })),
  );
  if (Object.keys(counts).length === 0) return known.flushes;
  return [...known.flushes, { at, counts }].slice(-MAX_FLUSH_RECORDS);
}

/** By reason. @param ageMs of the trend's latest status. */
export function flushesWithin(windowMs: number, trend: CacheTrend, ageMs: number): Counts {
  const since = trend.at + ageMs - windowMs;
  return addCounts(trend.flushes.filter(({ at }) => at > since).map(({ counts }) => counts));
}

/** Judges each reason alone, because one incident can flush for several. A node joins only once. */
export function keepsFlushing(trend: CacheTrend, ageMs: number): boolean {
  const reasons = Object.keys(flushesWithin(RECOVERY_MS, trend, ageMs)).filter(reason => reason !== 'join');
  const seen = flushesWithin(REPEAT_WINDOW_MS, trend, ageMs);
  const isFrequent = (total: number, min: number): boolean => total >= Math.max(min, trend.at / MEAN_REPEAT_MS);
  return reasons.some(reason =>
    // A freeze flushes once, so each such flush is an incident.
    reason === 'freeze'
      ? seen.freeze >= MIN_EVIDENCE || isFrequent(trend.status.flushes.freeze, MIN_EVIDENCE)
      : countIncidents(reason, trend, ageMs) >= MIN_EVIDENCE ||
        isFrequent(trend.untimedFlushes[reason], MIN_UNTIMED_FLUSHES),
  );
}

function countIncidents(reason: string, trend: CacheTrend, ageMs: number): number {
  let incidents = 0;
  let nextAt = trend.at + ageMs - REPEAT_WINDOW_MS;
  for (const { at, counts } of trend.flushes) {
    if (at < nextAt || !Object.hasOwn(counts, reason)) continue;
    incidents++;
    nextAt = at + INCIDENT_MS;
  }
  return incidents;
}

export function hasRecentFinding({ at, foundAt = -Infinity }: CacheTrend, ageMs: number): boolean {
  return at + ageMs - foundAt < FINDING_MS;
}

export function staysBehind({ at, behindSince = at }: CacheTrend): boolean {
  return at - behindSince >= LONG_BEHIND_MS;
}

import { LATENCY_BOUNDS_MS, type NodeStatus, type PatternStatistics } from '../runtime/index.js';
import type { Figures } from './views.js';

/** The error ratio from which traffic counts as failing, as in the alerts. */
export const FAILING = 0.05;

/** A pattern's statistics, with each total replaced by its growth within `seconds`. */
export interface Rates extends PatternStatistics {
  readonly seconds: number;
  readonly isBacklogGrowing: boolean;
}

/** Undefined if the member reports no statistics, or no time has passed. */
export function ratesBetween(first: NodeStatus, last: NodeStatus): Rates[] | undefined {
  const seconds = (last.uptimeMs - first.uptimeMs) / 1_000;
  if (first.statistics === undefined || seconds <= 0) return undefined;
  const earlier = new Map(first.statistics.patterns.map(row => [keyOf(row), row]));
  return last.statistics?.patterns.map(row => {
    const known = earlier.get(keyOf(row));
    // A handler that was replaced starts from zero.
    const before = known !== undefined && known.count <= row.count ? known : undefined;
    return {
      ...row,
      seconds,
      isBacklogGrowing: before !== undefined && before.backlog > 0 && row.backlog > before.backlog,
      count: row.count - (before?.count ?? 0),
      errors: row.errors - (before?.errors ?? 0),
      latency: row.latency && {
        buckets: row.latency.buckets.map((count, i) => count - (before?.latency?.buckets[i] ?? 0)),
        sumMs: row.latency.sumMs - (before?.latency?.sumMs ?? 0),
      },
    };
  });
}

function keyOf({ kind, direction, pattern, queue, to }: PatternStatistics): string {
  return JSON.stringify([kind, direction, pattern, queue, to]);
}

export function figuresOf(rows: readonly Rates[]): Figures {
  const perSecond = sum(rows, row => row.count / row.seconds);
  const errors = sum(rows, row => row.errors / row.seconds);
  const timed = sum(bucketsOf(rows), count => count);
  return {
    perSecond,
    errorRatio: errors > 0 ? Math.min(1, errors / perSecond) : 0,
    meanMs: timed > 0 ? sum(rows, row => (row.latency?.sumMs ?? 0) / row.seconds) / timed : undefined,
    p99Ms: percentileOf(rows, 0.99),
    open: sum(rows, row => row.open),
    backlog: sum(rows, row => row.backlog),
  };
}

/** Interpolates within the bucket, as Prometheus does. */
export function percentileOf(rows: readonly Rates[], share: number): number | undefined {
  const buckets = bucketsOf(rows);
  let rank = share * sum(buckets, count => count);
  for (const [i, count] of buckets.entries()) {
    const [low = 0, high = low] = [LATENCY_BOUNDS_MS[i - 1], LATENCY_BOUNDS_MS[i]];
    if (count > 0 && rank <= count) return low + ((high - low) * rank) / count;
    rank -= count;
  }
  return undefined;
}

function bucketsOf(rows: readonly Rates[]): number[] {
  const buckets: number[] = [];
  for (const { latency, seconds } of rows) {
    latency?.buckets.forEach((count, i) => (buckets[i] = (buckets[i] ?? 0) + count / seconds));
  }
  return buckets;
}

export function sum<Item>(items: readonly Item[], valueOf: (item: Item) => number): number {
  return items.reduce((total, item) => total + valueOf(item), 0);
}

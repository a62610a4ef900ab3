import { put } from '../../../engine/index.js';
import { hasWildcards } from '../../../shared/index.js';

/** Entries per table. Further patterns are counted by prefix, and further prefixes under the empty prefix. */
const MAX_TALLIES = 2_048;

/** The first word and the character after it, such as "order." in "order.17.paid". Ends at the first dot or earlier. */
const PREFIX = /^[^\w.]{0,8}[a-z]{0,32}.?/i;

/** A pattern's events are counted in periods of this many ms at first. */
const PERIOD_MS = 250;

/** Periods per pattern. Beyond that, old ones are merged. */
const MAX_PERIODS = 32;

interface Period {
  count: number;
  readonly firstAt: number;
  lastAt: number;
}

/** Counts the events that an emitter no longer has, by pattern and time, so that a group's loss can be reported. */
export class DiscardedEvents {
  private readonly byPattern = new Map<string, Period[]>();
  private readonly byPrefix = new Map<string, Period[]>();

  /** Events must be added oldest first. */
  add(pattern: string, at: number, count = 1): void {
    const fits = this.fits(pattern);
    const table = fits ? this.byPattern : this.byPrefix;
    const key = fits ? pattern : this.prefixOf(pattern);
    const periods = table.get(key) ?? put(table, key, []);
    const last = periods.at(-1);
    if (last !== undefined && at - last.firstAt < PERIOD_MS) {
      last.count += count;
      last.lastAt = at;
      return;
    }
    if (periods.length >= MAX_PERIODS) mergeTwo(periods, at);
    periods.push({ count, firstAt: at, lastAt: at });
  }

  /** A prefix stands for those of the `wanted` patterns that may match its events, which errs towards reporting. */
  *tallies(wanted: readonly string[]): Generator<[patterns: string[], periods: readonly Period[]]> {
    for (const [pattern, periods] of this.byPattern) yield [[pattern], periods];
    const uncertain = wanted.filter(each => hasWildcards(each) || !this.fits(each));
    for (const [prefix, periods] of this.byPrefix)
      yield [uncertain.filter(each => each.startsWith(prefix) || /^[*>]/.test(each)), periods];
  }

  /** Half of the room is kept for patterns without digits, so that ids do not crowd out the others. */
  private fits(pattern: string): boolean {
    return this.byPattern.has(pattern) || this.byPattern.size < MAX_TALLIES * (/\d/.test(pattern) ? 0.5 : 1);
  }

  private prefixOf(pattern: string): string {
    const prefix = PREFIX.exec(pattern)![0];
    return this.byPrefix.size < MAX_TALLIES || this.byPrefix.has(prefix) ? prefix : '';
  }
}

/** The events from `since` to before `until`. Assumes a steady rate in a period that is partly outside. */
export function countIn(periods: readonly Period[], since: number, until: number): number {
  let sum = 0;
  for (const { count, firstAt, lastAt } of periods) {
    const overlapMs = Math.min(until, lastAt) - Math.max(since, firstAt);
    if (since <= firstAt && lastAt < until) sum += count;
    else if (overlapMs > 0) sum += Math.ceil((count * overlapMs) / (lastAt - firstAt));
  }
  return sum;
}

/** Merges the neighbors that are shortest for their age, which keeps recent counts precise. */
function mergeTwo(periods: Period[], now: number): void {
  const costs = periods.slice(1).map(({ lastAt }, i) => (lastAt - periods[i]!.firstAt) / (now - periods[i]!.firstAt));
  const index = costs.indexOf(Math.min(...costs));
  const [next] = periods.splice(index + 1, 1);
  periods[index]!.count += next!.count;
  periods[index]!.lastAt = next!.lastAt;
}

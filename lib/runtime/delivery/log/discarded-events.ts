const MAX_PATTERNS = 1_024;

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
  private readonly periods = new Map<string, Period[]>();

  get patterns(): string[] {
    return [...this.periods.keys()];
  }

  /** Events must be added oldest first. */
  add(pattern: string, at: number, count = 1): void {
    let periods = this.periods.get(pattern);
    if (periods === undefined) {
      // Half at a time: finding the first key of a Map is slow after many deletions.
      if (this.periods.size >= MAX_PATTERNS)
        for (const each of this.patterns.slice(0, MAX_PATTERNS / 2)) this.periods.delete(each);
      this.periods.set(pattern, (periods = []));
    }
    const last = periods.at(-1);
    if (last !== undefined && at - last.firstAt < PERIOD_MS) {
      last.count += count;
      last.lastAt = at;
      return;
    }
    if (periods.length >= MAX_PERIODS) mergeTwo(periods, at);
    periods.push({ count, firstAt: at, lastAt: at });
  }

  /** The number from `since` to before `until`. Assumes a steady rate in a period that is partly outside. */
  count(pattern: string, since: number, until: number): number {
    let sum = 0;
    for (const { count, firstAt, lastAt } of this.periods.get(pattern) ?? []) {
      const overlapMs = Math.min(until, lastAt) - Math.max(since, firstAt);
      if (since <= firstAt && lastAt < until) sum += count;
      else if (overlapMs > 0) sum += Math.ceil((count * overlapMs) / (lastAt - firstAt));
    }
    return sum;
  }
}

/** Merges the neighbors that are shortest for their age, which keeps recent counts precise. */
function mergeTwo(periods: Period[], now: number): void {
  const costs = periods.slice(1).map(({ lastAt }, i) => (lastAt - periods[i]!.firstAt) / (now - periods[i]!.firstAt));
  const index = costs.indexOf(Math.min(...costs));
  const [next] = periods.splice(index + 1, 1);
  periods[index]!.count += next!.count;
  periods[index]!.lastAt = next!.lastAt;
}

import { BackgroundTimer } from '../../runtime/internal.js';
import { IdIndex } from './id-index.js';
import { type Tagged, TaggedTable } from './tagged-table.js';

const SWEEP_MS = 1_000;

/** Takes a millisecond or two. Other work runs before the next ones. */
const ROWS_AT_ONCE = 2_000;

interface Expiring extends Tagged {
  /** From `releaseTime()`. */
  readonly releaseAt: number;
}

export interface ExpiringTableOptions {
  readonly maxEntries: number;
  readonly maxBytes: number;
  readonly node: { readonly isClosed: boolean };
  /** The clock on which rows expire. */
  readonly now: () => number;
}

/** Rounds an expiry up, by a quarter of a second or a sixteenth of the lifetime at most, so that rows share few times. */
export function releaseTime(now: number, expiresAt: number): number {
  if (expiresAt === Infinity) return Infinity;
  const step = 2 ** Math.floor(Math.log2(Math.max(256, (expiresAt - now) / 16)));
  return Math.ceil(expiresAt / step) * step;
}

/** Releases the memory of expired rows, with one timer. That comes a little late, so readers must check the expiry. */
export class ExpiringTable<Row extends Expiring> extends TaggedTable<Row> {
  private readonly byReleaseTime = new IdIndex<number>();
  private releasing: Iterator<void> | undefined;
  private readonly timer = createSweepTimer(new WeakRef(this));

  constructor(private readonly options: ExpiringTableOptions) {
    super(options.maxEntries, options.maxBytes);
  }

  override clear(): void {
    super.clear();
    this.byReleaseTime.groups.clear();
  }

  sweep(): void {
    if (this.options.node.isClosed) return;
    this.releasing ??= this.release(this.options.now());
    for (let count = 0; count < ROWS_AT_ONCE; count++) {
      if (!this.releasing.next().done) continue;
      this.releasing = undefined;
      if (this.byReleaseTime.groups.size > 0) this.timer.start(SWEEP_MS);
      return;
    }
    this.timer.start(1);
  }

  protected override index(id: string, row: Row): void {
    super.index(id, row);
    if (row.releaseAt === Infinity) return;
    this.byReleaseTime.add(row.releaseAt, id);
    this.timer.start(SWEEP_MS);
  }

  protected override unindex(id: string, row: Row): void {
    super.unindex(id, row);
    this.byReleaseTime.delete(row.releaseAt, id);
  }

  /** Each step looks at one row. */
  private *release(now: number): Iterator<void> {
    for (const [releaseAt, ids] of this.byReleaseTime.groups) {
      if (releaseAt > now) continue;
      // Emptying a large set would make V8 rehash it several times.
      this.byReleaseTime.groups.delete(releaseAt);
      for (const id of ids) {
        // The row may have been replaced between two steps.
        if (this.peek(id)?.releaseAt === releaseAt) this.delete(id);
        yield;
      }
    }
  }
}

/** Outside the class, so that the timer does not keep a discarded cache and its node in memory. */
function createSweepTimer(table: WeakRef<{ sweep(): void }>): BackgroundTimer {
  return new BackgroundTimer(() => table.deref()?.sweep());
}

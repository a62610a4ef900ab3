import { BackgroundTimer } from '../../runtime/internal.js';
import { IdIndex } from './id-index.js';
import { type Tagged, TaggedTable } from './tagged-table.js';

const SWEEP_MS = 1_000;

/** Takes a millisecond or two. Other work runs before the next ones. */
const ROWS_AT_ONCE = 1_000;

interface Expiring extends Tagged {
  /** From `releaseTime()`. */
  readonly releaseAt: number;
}

export interface ExpiringTableOptions<Row> {
  readonly maxEntries: number;
  readonly maxBytes: number;
  readonly node: { readonly isClosed: boolean };
  /** The clock on which rows expire. */
  readonly now: () => number;
  /** Gets each row that `dropTags()` has dropped, when its memory is released. */
  readonly onDropped: (id: string, row: Row, tag: string) => void;
}

/** Rounds an expiry up, by a quarter of a second or a sixteenth of the lifetime at most, so that rows share few times. */
export function releaseTime(now: number, expiresAt: number): number {
  if (expiresAt === Infinity) return Infinity;
  const step = 2 ** Math.floor(Math.log2(Math.max(256, (expiresAt - now) / 16)));
  return Math.ceil(expiresAt / step) * step;
}

/**
 * Releases the memory of expired and dropped rows in short steps. Readers must check the expiry themselves. A dropped row
 * is hidden at once, but counts towards `size` and `bytes` until its release.
 */
export class ExpiringTable<Row extends Expiring> extends TaggedTable<Row> {
  private readonly byReleaseTime = new IdIndex<number>();
  /** The hidden rows, by the tag that has dropped them. */
  private readonly dropped = new IdIndex<string>();
  private releasing: Iterator<void> | undefined;
  private readonly timer = createTimer(new WeakRef(this), 'sweep');
  private readonly dropTimer = createTimer(new WeakRef(this), 'releaseDropped');

  constructor(private readonly options: ExpiringTableOptions<Row>) {
    super(options.maxEntries, options.maxBytes);
  }

  override get(id: string): Row | undefined {
    return this.findDroppedTag(id) === undefined ? super.get(id) : undefined;
  }

  override peek(id: string): Row | undefined {
    return this.findDroppedTag(id) === undefined ? super.peek(id) : undefined;
  }

  override set(id: string, row: Row): void {
    if (this.findDroppedTag(id) !== undefined) this.delete(id);
    // Dropped rows make room before a valid one is evicted.
    if (this.size >= this.maxRows || this.bytes + (row.bytes ?? 1) > this.maxBytes) this.releaseDropped();
    super.set(id, row);
  }

  override delete(id: string): boolean {
    const tag = this.findDroppedTag(id);
    if (tag === undefined) return super.delete(id);
    const row = super.peek(id)!;
    super.delete(id);
    this.options.onDropped(id, row, tag);
    return false;
  }

  override clear(): void {
    super.clear();
    this.byReleaseTime.groups.clear();
    this.dropped.groups.clear();
  }

  override ids(kind: 'key' | 'tag'): Iterable<string> {
    return kind === 'tag' ? super.ids(kind) : Iterator.from(super.ids(kind)).filter(id => this.peek(id) !== undefined);
  }

  dropTags(tags: readonly string[]): void {
    const isTimerDue = this.dropped.groups.size > 0;
    for (const tag of tags) this.byTag.moveTo(this.dropped, tag);
    if (!isTimerDue) this.releaseDropped();
  }

  releaseDropped(): void {
    let count = 0;
    for (const tag of this.dropped.groups.keys()) {
      for (const id of this.dropped.idsOf(tag)) {
        if (count++ === ROWS_AT_ONCE) return this.dropTimer.start(1);
        this.delete(id);
      }
    }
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

  protected override idsWithTag(tag: string): string[] {
    return super.idsWithTag(tag).filter(id => this.findDroppedTag(id) === undefined);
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
    for (const tag of row.tags) this.dropped.delete(tag, id);
  }

  private findDroppedTag(id: string): string | undefined {
    if (this.dropped.groups.size === 0) return undefined;
    return super.peek(id)?.tags.find(tag => this.dropped.idsOf(tag).has(id));
  }

  /** Each step looks at one row. */
  private *release(now: number): Iterator<void> {
    for (const releaseAt of this.byReleaseTime.groups.keys()) {
      if (releaseAt > now) continue;
      const ids = this.byReleaseTime.idsOf(releaseAt);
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
function createTimer<Step extends string>(
  table: WeakRef<Record<NoInfer<Step>, () => void>>,
  step: Step,
): BackgroundTimer {
  return new BackgroundTimer(() => table.deref()?.[step]());
}

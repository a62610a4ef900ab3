import { BackgroundTimer } from '../../runtime/internal.js';
import { IdIndex } from './id-index.js';
import { type Tagged, TaggedTable } from './tagged-table.js';

const SWEEP_MS = 1_000;

/** Takes a millisecond or two. Other work runs before the next ones. */
const ROWS_AT_ONCE = 500;

type Step = 'sweep' | 'releaseDropped';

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
  /** A row is hidden if its id is listed under one of its tags. Released ids stay, since a shrinking set is rehashed. */
  private readonly dropped = new Map<string, Set<string>>();
  private dropping: Iterator<string> | undefined;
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
    this.releaseIfDropped(id);
    // Dropped rows make room before a valid one is evicted, and go faster than new ones come.
    this.releaseDropped(2);
    super.set(id, row);
  }

  override delete(id: string): boolean {
    return !this.releaseIfDropped(id) && super.delete(id);
  }

  override clear(): void {
    super.clear();
    this.byReleaseTime.groups.clear();
  }

  override ids(kind: 'key' | 'tag'): Iterable<string> {
    return kind === 'tag' ? super.ids(kind) : Iterator.from(super.ids(kind)).filter(id => this.peek(id) !== undefined);
  }

  dropTags(tags: readonly string[]): void {
    for (const tag of tags) {
      const ids = this.byTag.take(tag);
      if (ids === undefined) continue;
      const earlier = this.dropped.get(tag);
      if (earlier === undefined) this.dropped.set(tag, ids);
      else for (const id of ids) earlier.add(id);
    }
    if (this.dropped.size === 0 || this.dropping !== undefined) return;
    this.dropping = this.listDropped();
    this.releaseDropped();
  }

  releaseDropped(limit = ROWS_AT_ONCE): void {
    for (let count = 0; count < limit && this.dropping !== undefined; count++) {
      const { done, value: id } = this.dropping.next();
      if (done) this.dropping = undefined;
      else this.releaseIfDropped(id);
    }
    if (this.dropping !== undefined) this.dropTimer.start(1);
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

  protected expire(id: string): void {
    this.delete(id);
  }

  override idsWithTag(tag: string): string[] {
    return super.idsWithTag(tag).filter(id => this.findDroppedTag(id) === undefined);
  }

  protected override index(id: string, row: Row): void {
    super.index(id, row);
    for (const tag of row.tags) this.dropped.get(tag)?.delete(id);
    if (row.releaseAt === Infinity) return;
    this.byReleaseTime.add(row.releaseAt, id);
    this.timer.start(SWEEP_MS);
  }

  protected override unindex(id: string, row: Row): void {
    super.unindex(id, row);
    this.byReleaseTime.delete(row.releaseAt, id);
  }

  private findDroppedTag(id: string): string | undefined {
    if (this.dropped.size === 0) return undefined;
    return super.peek(id)?.tags.find(tag => this.dropped.get(tag)?.has(id));
  }

  private releaseIfDropped(id: string): boolean {
    const tag = this.findDroppedTag(id);
    if (tag === undefined) return false;
    const row = super.peek(id)!;
    super.delete(id);
    this.options.onDropped(id, row, tag);
    return true;
  }

  private *listDropped(): Iterator<string> {
    for (const [tag, ids] of this.dropped) {
      yield* ids;
      this.dropped.delete(tag);
    }
  }

  /** Each step looks at one row. */
  private *release(now: number): Iterator<void> {
    for (const releaseAt of this.byReleaseTime.groups.keys()) {
      if (releaseAt > now) continue;
      // Emptying a large set would make V8 rehash it several times.
      for (const id of this.byReleaseTime.take(releaseAt)!) {
        // The row may have been replaced between two steps.
        if (this.peek(id)?.releaseAt === releaseAt) this.expire(id);
        yield;
      }
    }
  }
}

/** Outside the class, so that the timer does not keep a discarded cache and its node in memory. */
function createTimer(table: WeakRef<Record<Step, () => void>>, step: Step): BackgroundTimer {
  return new BackgroundTimer(() => table.deref()?.[step]());
}

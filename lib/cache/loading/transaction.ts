import type { InvalidateSettings } from '../base/cache-options.js';
import { ALL, type Invalidation } from '../base/invalidation.js';
import type { Moment } from '../base/moment.js';
import { ChangeSet } from './change-set.js';
import type { EntryStore } from './entry-store.js';
import { PendingEntries } from './pending-entries.js';

/** One clear replaces more invalidations than this. */
export const MAX_REPEATS = 100_000;

export type Repeat = readonly [Invalidation, InvalidateSettings];

/** What the caches of a node remember of a database transaction until it ends. */
export class Transaction {
  /** A snapshot is as old as the outermost transaction. */
  readonly start: Moment;
  hasOverflowed = false;
  /** `doubtful`: the transaction may be rolled back unnoticed, so what it loads from now on is not stored. */
  private state: 'open' | 'doubtful' | 'ended' = 'open';
  private readonly changes = new ChangeSet();
  private readonly repeats = new Map<string, Repeat>();
  private readonly pending = new Map<EntryStore, PendingEntries>();

  /**
   * @param outer may be a transaction of which this one is a savepoint, or an independent one. The cache cannot tell.
   * @param reportsRollback whether the work is known to fail on a rollback, as an ORM's method does.
   */
  constructor(
    private readonly outer: Transaction | undefined,
    now: Moment,
    private readonly reportsRollback: boolean,
  ) {
    this.start = outer?.start ?? now;
  }

  /** This transaction, or else the innermost one around it that has not ended. */
  get running(): Transaction | undefined {
    return this.state === 'ended' ? this.outer?.running : this;
  }

  covers(id: string, tags: readonly string[]): boolean {
    return this.changes.covers(id, tags) || this.outer?.covers(id, tags) === true;
  }

  /** Where the values wait that were loaded for `store`. Undefined if they will not be stored. */
  pendingFor(store: EntryStore): PendingEntries | undefined {
    if (this.state !== 'open') return undefined;
    if (!this.pending.has(store)) this.pending.set(store, new PendingEntries(store));
    return this.pending.get(store);
  }

  /** Later loads may see a new row, whose key nobody invalidates. */
  noteWrite(): void {
    if (!this.reportsRollback && this.state === 'open') this.state = 'doubtful';
    this.outer?.noteWrite();
  }

  /** After a failed statement, PostgreSQL turns the commit into a rollback, and the ORMs report success. */
  noteFailure(): void {
    if (this.state === 'open') this.state = 'doubtful';
    this.pending.clear();
    this.outer?.noteFailure();
  }

  repeatAtEnd(invalidation: Invalidation, settings: InvalidateSettings): void {
    this.noteWrite();
    if (this.repeats.size >= MAX_REPEATS) this.overflow();
    const repeated = this.hasOverflowed ? ALL : invalidation;
    const name = `${repeated.kind} ${repeated.id}`;
    if (!this.repeats.get(name)?.[1].confirm) this.repeats.set(name, [repeated, settings]);
    this.changes.add(repeated);
  }

  /** Stores what was loaded, or passes it to the outer transaction. Returns the invalidations to send again. */
  end(): Repeat[] {
    for (const [store, entries] of this.pending) {
      if (this.outer === undefined) entries.commit();
      else this.outer.pendingFor(store)?.addAll(entries);
    }
    const repeats = [...this.repeats.values()];
    this.state = 'ended';
    this.pending.clear();
    this.repeats.clear();
    this.changes.clear();
    return repeats;
  }

  private overflow(): void {
    const confirmed = [...this.repeats.values()].find(([, { confirm }]) => confirm);
    this.hasOverflowed = true;
    this.repeats.clear();
    this.changes.clear();
    this.repeatAtEnd(ALL, confirmed?.[1] ?? {});
  }
}

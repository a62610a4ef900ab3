import type { EntryStore } from '../entries/entry-store.js';
import { type Entry, withinTagBudget } from '../entries/entry-table.js';
import { loadIdOf } from '../entries/methods.js';
import type { Read } from '../entries/read.js';

/** A transaction that a value may have been loaded in. */
interface Awaited {
  readonly isSound: boolean;
  readonly running: { pendingFor(store: EntryStore): PendingEntries | undefined } | undefined;
}

/** Stores a value once all of its transactions have committed. */
export function storeAfterCommits(store: EntryStore, id: string, entry: Entry, awaited: readonly Awaited[]): void {
  if (!awaited.every(each => each.isSound)) return store.discard('transaction', { id });
  const running = awaited.find(each => each.running !== undefined)?.running;
  if (running === undefined) store.setIfStillValid(id, entry);
  else running.pendingFor(store)?.add(id, entry, awaited);
}

/** The values that a transaction has loaded for one cache. It holds no more of them than that cache could. */
export class PendingEntries {
  /** A value with `awaited` is not the transaction's own. No reader gets it until all of those have committed. */
  private readonly byLoadId = new Map<string, { id: string; entry: Entry; awaited?: readonly Awaited[] }>();
  private bytes = 0;
  private tagCount = 0;

  constructor(private readonly store: EntryStore) {}

  get(read: Read): Entry | undefined {
    const { entry, awaited } = this.byLoadId.get(read.loadId) ?? {};
    return entry !== undefined && awaited === undefined && this.store.isStillValid(read.id, entry) ? entry : undefined;
  }

  add(id: string, entry: Entry, awaited?: readonly Awaited[]): void {
    const { maxEntries, maxBytes } = this.store.settings;
    const loadId = loadIdOf({ id, method: entry.method });
    const bytes = this.bytes + entry.bytes - (this.byLoadId.get(loadId)?.entry.bytes ?? 0);
    if (this.byLoadId.size >= maxEntries || bytes > maxBytes) return this.store.discard('transaction', { id });
    this.byLoadId.set(loadId, { id, entry: withinTagBudget(entry, this.tagCount, maxEntries), awaited });
    this.tagCount += entry.tags.length;
    this.bytes = bytes;
  }

  addAll(other: PendingEntries): void {
    for (const { id, entry, awaited } of other.byLoadId.values()) this.add(id, entry, awaited);
  }

  discard(): void {
    for (const { id } of this.byLoadId.values()) this.store.discard('transaction', { id });
  }

  commit(outer: Awaited | undefined): void {
    for (const { id, entry, awaited = [] } of this.byLoadId.values())
      storeAfterCommits(this.store, id, entry, awaited.concat(outer ?? []));
  }
}

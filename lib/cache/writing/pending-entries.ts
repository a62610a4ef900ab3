import type { EntryStore } from '../entries/entry-store.js';
import { type Entry, withinTagBudget } from '../entries/entry-table.js';

/** A transaction or handler, whose loads may see rows that are not committed. */
export interface LoadOwner {
  /** Stands for the time in which its readers may share a load. Undefined after the end. */
  readonly attempt: object | undefined;
  /** Where it keeps the values that it has loaded for `store`. Undefined if it keeps none. */
  pendingFor(store: EntryStore): PendingEntries | undefined;
}

/** The values that a transaction or handler has loaded for one cache. It holds no more of them than that cache could. */
export class PendingEntries {
  private readonly byId = new Map<string, Entry>();
  private bytes = 0;
  private tagCount = 0;

  constructor(private readonly store: EntryStore) {}

  get(id: string): Entry | undefined {
    const entry = this.byId.get(id);
    return entry !== undefined && this.store.isStillValid(id, entry) ? entry : undefined;
  }

  add(id: string, entry: Entry): void {
    if (!this.addIfFits(id, entry)) this.store.discard('transaction', { id });
  }

  addIfFits(id: string, entry: Entry): boolean {
    const { maxEntries, maxBytes = Infinity } = this.store.settings;
    const bytes = this.bytes + entry.bytes - (this.byId.get(id)?.bytes ?? 0);
    if (this.byId.size >= maxEntries || bytes > maxBytes) return false;
    this.byId.set(id, withinTagBudget(entry, this.tagCount, maxEntries));
    this.tagCount += entry.tags.length;
    this.bytes = bytes;
    return true;
  }

  addAll(other: PendingEntries): void {
    for (const [id, entry] of other.byId) this.add(id, entry);
  }

  discard(): void {
    for (const id of this.byId.keys()) this.store.discard('transaction', { id });
  }

  commit(): void {
    for (const [id, entry] of this.byId) this.store.setIfStillValid(id, entry);
  }
}

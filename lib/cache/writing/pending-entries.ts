import type { EntryStore } from '../entries/entry-store.js';
import { type Entry, withinTagBudget } from '../entries/entry-table.js';

/** The values that a transaction has loaded for one cache. It holds no more of them than that cache could. */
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
    const { maxEntries, maxBytes = Infinity } = this.store.settings;
    const bytes = this.bytes + entry.bytes - (this.byId.get(id)?.bytes ?? 0);
    if (this.byId.size >= maxEntries || bytes > maxBytes) return this.store.discard('transaction', { id });
    this.byId.set(id, withinTagBudget(entry, this.tagCount, maxEntries));
    this.tagCount += entry.tags.length;
    this.bytes = bytes;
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

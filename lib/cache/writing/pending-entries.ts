import type { EntryStore } from '../entries/entry-store.js';
import { type Entry, withinTagBudget } from '../entries/entry-table.js';
import { loadIdOf } from '../entries/methods.js';
import type { Read } from '../entries/read.js';

/** The values that a transaction has loaded for one cache. It holds no more of them than that cache could. */
export class PendingEntries {
  private readonly byLoadId = new Map<string, { readonly id: string; readonly entry: Entry }>();
  private bytes = 0;
  private tagCount = 0;

  constructor(private readonly store: EntryStore) {}

  get(read: Read): Entry | undefined {
    const entry = this.byLoadId.get(loadIdOf(read))?.entry;
    return entry !== undefined && this.store.isStillValid(read.id, entry) ? entry : undefined;
  }

  add(id: string, entry: Entry): void {
    const { maxEntries, maxBytes } = this.store.settings;
    const loadId = loadIdOf({ id, method: entry.method });
    const bytes = this.bytes + entry.bytes - (this.byLoadId.get(loadId)?.entry.bytes ?? 0);
    if (this.byLoadId.size >= maxEntries || bytes > maxBytes) return this.store.discard('transaction', { id });
    this.byLoadId.set(loadId, { id, entry: withinTagBudget(entry, this.tagCount, maxEntries) });
    this.tagCount += entry.tags.length;
    this.bytes = bytes;
  }

  addAll(other: PendingEntries): void {
    for (const { id, entry } of other.byLoadId.values()) this.add(id, entry);
  }

  discard(): void {
    for (const { id } of this.byLoadId.values()) this.store.discard('transaction', { id });
  }

  commit(): void {
    for (const { id, entry } of this.byLoadId.values()) this.store.setIfStillValid(id, entry);
  }
}

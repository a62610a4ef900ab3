import { countLeading, type NodeId, SortedList } from '../../../engine/index.js';
import type { ProfileRecord } from './profile.js';

interface Change {
  readonly record: ProfileRecord;
  /** Rises with each change, as the time does. */
  readonly change: number;
  readonly at: number;
}

/** The announced profiles in the order of their last change, so that the recent ones are found without a walk over all. */
export class ChangeLog<Entry extends Change> {
  private readonly entries = new SortedList<Entry>((a, b) => a.change < b.change);
  /** The entries that can be a base for edits, by catalog and by service. The earliest comes first. */
  private readonly replicas = new Map<string, Set<Entry>>();

  add(entry: Entry): void {
    this.entries.add(entry);
    for (const key of keysOf(entry)) this.replicas.getOrInsertComputed(key, () => new Set()).add(entry);
  }

  /** The author is absent, so other members may lack the profile. */
  retire(entry: Entry): void {
    for (const key of keysOf(entry)) {
      const replicas = this.replicas.get(key);
      if (replicas?.delete(entry) && replicas.size === 0) this.replicas.delete(key);
    }
  }

  delete(entry: Entry): void {
    this.entries.delete(entry);
    this.retire(entry);
  }

  after(change: number): Entry[] {
    const { items } = this.entries;
    return items.slice(countLeading(items, entry => entry.change <= change));
  }

  /** 0 if there was none before that time. */
  lastChangeBefore(time: number): number {
    const { items } = this.entries;
    return items[countLeading(items, ({ at }) => at < time) - 1]?.change ?? 0;
  }

  /** Returns a function that finds the earliest entry of a catalog or a service, if it precedes that change. */
  replicaFinder(before: number, excluded: ReadonlyMap<NodeId, unknown>): (key: string) => Entry | undefined {
    const found = new Map<string, Entry | undefined>();
    const find = (key: string): Entry | undefined => {
      for (const entry of this.replicas.get(key) ?? [])
        if (!excluded.has(entry.record.author)) return entry.change < before ? entry : undefined;
      return undefined;
    };
    return key => found.getOrInsertComputed(key, find);
  }
}

function keysOf({ record }: Change): string[] {
  return [record.catalog.json, record.name.service];
}

import { LRUCache } from 'lru-cache';
import type { Invalidation } from './invalidation.js';

interface Tagged {
  readonly tags: readonly string[];
  /** From 1 to the table's `maxBytes`. Default: 1. */
  readonly bytes?: number;
}

/** A bounded LRU table with an index by tag. A tag takes memory only while a row carries it. */
export class TaggedTable<Row extends Tagged> extends LRUCache<string, Row> {
  private readonly idsByTag = new Map<string, Set<string>>();

  constructor(
    private readonly maxRows: number,
    maxBytes = Number.MAX_SAFE_INTEGER,
    onEvict?: () => void,
  ) {
    super({
      maxSize: maxBytes,
      sizeCalculation: row => row.bytes ?? 1,
      dispose: (row, id, reason) => {
        if (reason === 'evict') onEvict?.();
        for (const tag of row.tags) {
          const ids = this.idsByTag.get(tag);
          if (ids?.delete(id) && ids.size === 0) this.idsByTag.delete(tag);
        }
      },
    });
  }

  override set(id: string, row: Row): this {
    super.set(id, row);
    // The option `max` would allocate all rows up front.
    if (this.size > this.maxRows) this.pop();
    for (const tag of row.tags) this.idsByTag.set(tag, (this.idsByTag.get(tag) ?? new Set<string>()).add(id));
    return this;
  }

  /** The ids of the rows that an invalidation covers. */
  select({ kind, id }: Invalidation): string[] {
    if (kind === 'key') return this.has(id) ? [id] : [];
    return kind === 'all' ? [...this.keys()] : this.idsWithTag(id);
  }

  idsWithTag(tag: string): string[] {
    const ids = this.idsByTag.get(tag);
    return ids === undefined ? [] : [...ids];
  }
}

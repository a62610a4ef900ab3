import { LRUCache } from 'lru-cache';
import type { Invalidation } from './invalidation.js';

/** A bounded LRU table with an index by tag. A tag takes memory only while a row carries it. */
export class TaggedTable<Row extends { readonly tags: readonly string[] }> extends LRUCache<string, Row> {
  private readonly idsByTag = new Map<string, Set<string>>();

  constructor(maxRows: number, onEvict?: (row: Row) => void) {
    super({
      // `max` would allocate all rows up front.
      maxSize: maxRows,
      sizeCalculation: () => 1,
      dispose: (row, id, reason) => {
        if (reason === 'evict') onEvict?.(row);
        for (const tag of row.tags) {
          const ids = this.idsByTag.get(tag);
          if (ids?.delete(id) && ids.size === 0) this.idsByTag.delete(tag);
        }
      },
    });
  }

  override set(id: string, row: Row): this {
    super.set(id, row);
    for (const tag of row.tags) this.idsByTag.set(tag, (this.idsByTag.get(tag) ?? new Set<string>()).add(id));
    return this;
  }

  /** The ids of the rows that an invalidation covers. */
  select({ kind, id }: Invalidation): string[] {
    if (kind === 'key') return this.has(id) ? [id] : [];
    return [...(kind === 'all' ? this.keys() : (this.idsByTag.get(id) ?? []))];
  }
}

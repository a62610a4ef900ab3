import { LRUCache } from 'lru-cache';
import type { Invalidation } from './invalidation.js';

/** A bounded LRU table with an index by tag. A tag takes memory only while a row carries it. */
export class TaggedTable<Row extends { readonly tags: readonly string[] }> {
  evictions = 0;
  private readonly rows: LRUCache<string, Row>;
  private readonly idsByTag = new Map<string, Set<string>>();

  constructor(maxRows: number, onEvict?: (row: Row) => void) {
    this.rows = new LRUCache({
      // `max` would allocate all rows up front.
      maxSize: maxRows,
      sizeCalculation: () => 1,
      dispose: (row, id, reason) => {
        if (reason === 'evict') {
          this.evictions++;
          onEvict?.(row);
        }
        for (const tag of row.tags) {
          const ids = this.idsByTag.get(tag);
          if (ids?.delete(id) && ids.size === 0) this.idsByTag.delete(tag);
        }
      },
    });
  }

  get size(): number {
    return this.rows.size;
  }

  get(id: string): Row | undefined {
    return this.rows.get(id);
  }

  /** Like `get()`, but does not count as a use. */
  peek(id: string): Row | undefined {
    return this.rows.peek(id);
  }

  set(id: string, row: Row): void {
    this.rows.set(id, row);
    for (const tag of row.tags) this.idsByTag.set(tag, (this.idsByTag.get(tag) ?? new Set<string>()).add(id));
  }

  delete(id: string): void {
    this.rows.delete(id);
  }

  /** The ids of the rows that an invalidation covers. */
  select({ kind, id }: Invalidation): string[] {
    if (kind === 'key') return this.rows.has(id) ? [id] : [];
    return [...(kind === 'all' ? this.rows.keys() : (this.idsByTag.get(id) ?? []))];
  }
}

import type { Instance } from '../../nodes/cluster.js';

const ROWS = 500;

/** As long as a key with a UUID. */
export function keyOf(table: string, row: number): string {
  return `${table}:${String(row).padStart(36, '0')}`;
}

/** A database table that instances read through their caches. Counts the loads and the stale reads. */
export class CachedTable {
  readonly figures = { loads: 0, staleReads: 0 };
  private readonly versions = Array<number>(ROWS).fill(0);

  private constructor(private readonly readers: readonly Instance[]) {}

  /** Returns a table of which each reader has cached every row. */
  static async warm(readers: readonly Instance[]): Promise<CachedTable> {
    const table = new CachedTable(readers);
    await table.readAll();
    table.figures.loads = 0;
    return table;
  }

  update(writer: Instance, row: number): Promise<void> {
    this.versions[row]!++;
    return writer.cache!.invalidate(keyOf('user', row));
  }

  /** Call it when the invalidations have had time to arrive. */
  async readAll(): Promise<void> {
    for (const { cache } of this.readers) {
      for (const [row, version] of this.versions.entries()) {
        const read = await cache!.wrap(keyOf('user', row), () => this.load(row));
        if (read !== version) this.figures.staleReads++;
      }
    }
  }

  private load(row: number): number {
    this.figures.loads++;
    return this.versions[row]!;
  }
}

import { LRUCache } from 'lru-cache';

/**
 * A bounded record of the last change of each key or tag. A change that no longer fits counts as a change of all of
 * them, so a full log costs loads, and never keeps an old value.
 */
export class ChangeLog<Row extends object | number> extends LRUCache<string, Row> {
  /** The time of the last change that may concern any id. */
  clearedAt = -Infinity;

  /** @param timeOf the time of the change that must not be forgotten with a row. */
  constructor(maxRows: number, timeOf: (row: Row) => number) {
    super({
      // `max` would allocate all rows up front.
      maxSize: maxRows,
      sizeCalculation: () => 1,
      dispose: (row, _id, reason) => {
        if (reason === 'evict') this.recordClear(timeOf(row));
      },
    });
  }

  recordClear(at: number): void {
    this.clearedAt = Math.max(this.clearedAt, at);
  }
}

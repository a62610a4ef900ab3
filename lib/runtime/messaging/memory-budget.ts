import { getHeapStatistics } from 'node:v8';
import { hasRoom } from '../../shared/index.js';

/** Open requests in each direction may take this part of the heap. */
const HEAP_SHARE = 1 / 4;

/** What the open requests of one name hold. */
export interface Account {
  bytes: number;
}

/** Limits the memory of open requests. A flood of one name does not get the others refused. */
export class MemoryBudget {
  private bytes = 0;
  private readonly limit: number;

  constructor(maxBytes: number) {
    this.limit = Math.min(maxBytes, HEAP_SHARE * getHeapStatistics().heap_size_limit);
  }

  admits(account: Account, bytes: number): boolean {
    return hasRoom(this.limit, this.bytes, account.bytes, bytes);
  }

  /** Whether any accounts may add that much together. */
  admitsAny(bytes: number): boolean {
    return this.bytes + bytes <= this.limit;
  }

  /** Negative to release. */
  charge(account: Account, bytes: number): void {
    this.bytes += bytes;
    account.bytes += bytes;
  }
}

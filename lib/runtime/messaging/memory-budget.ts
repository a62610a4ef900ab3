import { getHeapStatistics } from 'node:v8';

/** Open requests in each direction may take this part of the heap. */
const HEAP_SHARE = 1 / 4;

/** Beyond the limit, this part of it is kept for names that hold no more than `SMALL_SHARE` of it. */
const RESERVE_SHARE = 1 / 4;
const SMALL_SHARE = 1 / 16;

/** What the open requests of one name hold. */
export interface Account {
  bytes: number;
}

/** Whether an account may add `bytes` to the `total` of all accounts. If that is 0, there is room for anything. */
export function hasRoom(limit: number, total: number, account: Account, bytes: number): boolean {
  if (total === 0 || total + bytes <= limit) return true;
  return account.bytes + bytes <= SMALL_SHARE * limit && total + bytes <= (1 + RESERVE_SHARE) * limit;
}

/** Limits the memory of open requests. A flood of one name does not get the others refused. */
export class MemoryBudget {
  private bytes = 0;
  private readonly limit: number;

  constructor(maxBytes: number) {
    this.limit = Math.min(maxBytes, HEAP_SHARE * getHeapStatistics().heap_size_limit);
  }

  admits(account: Account, bytes: number): boolean {
    return hasRoom(this.limit, this.bytes, account, bytes);
  }

  /** Negative to release. */
  charge(account: Account, bytes: number): void {
    this.bytes += bytes;
    account.bytes += bytes;
  }
}

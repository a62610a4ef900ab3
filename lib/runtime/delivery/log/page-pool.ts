import { allocateKept } from '../../base/kept-bytes.js';

const MAX_FREE_BYTES = 2_097_152;

/** Reuses the memory of batches. Allocating outside the heap makes the application run full garbage collections. */
export class PagePool {
  private readonly free = new Map<number, Uint8Array[]>();
  private bytes = 0;

  /** Returns at least so many bytes, and at most a quarter more. */
  take(bytes: number): Uint8Array {
    const step = 2 ** (29 - Math.clz32(bytes));
    const size = step * Math.ceil(bytes / step);
    const page = this.free.get(size)?.pop();
    if (page !== undefined) this.bytes -= size;
    return page ?? allocateKept(size);
  }

  give(page: Uint8Array): void {
    if (this.bytes > MAX_FREE_BYTES) this.clear();
    this.bytes += page.length;
    this.free.getOrInsertComputed(page.length, () => []).push(page);
  }

  clear(): void {
    this.free.clear();
    this.bytes = 0;
  }
}

import { markAsUntransferable } from 'node:worker_threads';

// A view keeps its whole buffer alive. Node.js cuts small Buffers from pools of 64 KiB, which the application fills with
// its own short-lived ones, so an event of 100 bytes that is kept there can hold 64 KiB.

/** Shared only by messages that are kept. */
const SLAB_BYTES = 8_192;

let slab = new ArrayBuffer(0);
let used = 0;

/** Like `Buffer.allocUnsafe()`, for a message that outlives the turn of the event loop. */
export function allocateKept(length: number): Buffer {
  if (length >= SLAB_BYTES / 2) return Buffer.allocUnsafeSlow(length);
  if (used + length > slab.byteLength) {
    slab = new ArrayBuffer(SLAB_BYTES);
    // As with Node's own pool. A transfer to a worker would empty the other messages.
    markAsUntransferable(slab);
    used = 0;
  }
  used += length;
  return Buffer.from(slab, used - length, length);
}

export function copyKept(bytes: Uint8Array): Buffer {
  const copy = allocateKept(bytes.length);
  copy.set(bytes);
  return copy;
}

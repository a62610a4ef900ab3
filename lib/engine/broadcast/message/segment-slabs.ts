import { Priority } from '../../peers/outbox.js';
import type { PeerTable } from '../../peers/peer-table.js';

/** Smaller slabs need more reuse checks; larger ones fall out of the CPU cache. */
const SLAB_BYTES = 16_384;

/**
 * Reusable memory for local segments, since fresh slabs would cause frequent full garbage collections. Each outbox lane
 * is FIFO, so its first frame shows which slabs are still in use.
 */
export class SegmentSlabs {
  /** In the order of their use, oldest first. */
  private slabs: ArrayBufferLike[] = [];

  /** Takes the local stream's lane, and one outbox's capacity as the max bytes to retain. */
  constructor(
    private readonly peers: PeerTable,
    private readonly lane: number,
    private readonly maxBytes: number,
  ) {}

  /** A slab that no outbox needs any more. */
  take(): ArrayBufferLike {
    const { slabs } = this;
    const isFree = slabs.length > 0 && this.isSent(slabs[0]!);
    const slab = isFree ? slabs[0]! : new ArrayBuffer(SLAB_BYTES);
    // At the limit, replace the oldest slab. It is garbage collected once its segments are sent.
    if (isFree || slabs.length * SLAB_BYTES >= this.maxBytes) slabs.shift();
    slabs.push(slab);
    return slab;
  }

  /** Gives the memory back. */
  clear(): void {
    this.slabs = [];
  }

  /** Whether no outbox holds a segment in the oldest slab. */
  private isSent(oldest: ArrayBufferLike): boolean {
    for (const { outbox } of this.peers.all()) {
      if (this.mayBeIn(oldest, outbox.framesIn(Priority.event, this.lane).peek())) return false;
      if (this.mayBeIn(oldest, outbox.framesIn(Priority.bulk, this.lane).peek())) return false;
    }
    return true;
  }

  /** Whether this frame or a later one may use the oldest slab. Assumed for another origin's frame. */
  private mayBeIn(oldest: ArrayBufferLike, first: Uint8Array | undefined): boolean {
    return first !== undefined && (first.buffer === oldest || !this.slabs.includes(first.buffer));
  }
}

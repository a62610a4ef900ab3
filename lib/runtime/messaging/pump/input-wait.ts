import { MIN_STALL_MS } from '../../../engine/index.js';

/**
 * A stall makes further ones likely for this long, ms. A shorter time misses stalls of a node that has few timers; a
 * longer one blurs the delays of a slow link for longer after a single stall.
 */
export const STALL_MEMORY_MS = 10_000;

/** Datagrams that either socket can read in one turn of the event loop. Fewer mean that it is now empty. */
export const READS_PER_TURN = 32;

/**
 * Estimates how long a datagram may have waited in the socket. A process cannot tell a stall from idleness unless a
 * timer was due. So a node that has stalled recently presumes that a datagram came right after the socket was last
 * empty, and any other node presumes that it did not wait.
 */
export class InputWait {
  private stalledAt = -Infinity;
  /** When the first datagram of this turn was read, and how many were. Counted only after a stall. */
  private turnAt = 0;
  private reads = 0;

  /** @param emptyAt when the socket was last known to be empty. */
  constructor(
    private emptyAt: number,
    private readonly endOfTurn: (callback: () => void) => void,
  ) {}

  /** Records that the event loop was held up for this long. */
  recordDelay(ms: number, now: number): void {
    if (ms >= MIN_STALL_MS) this.stalledAt = now;
  }

  hasStalledRecently(now: number): boolean {
    return now - this.stalledAt < STALL_MEMORY_MS;
  }

  /** Records that a datagram was read. Returns the longest time that it may have waited, ms. */
  recordRead(now: number): number {
    if (!this.hasStalledRecently(now)) {
      this.emptyAt = now;
      return 0;
    }
    if (this.reads === 0) {
      this.turnAt = now;
      this.endOfTurn(this.endTurn);
    }
    this.reads++;
    return now - this.emptyAt;
  }

  private readonly endTurn = (): void => {
    if (this.reads < READS_PER_TURN) this.emptyAt = this.turnAt;
    this.reads = 0;
  };
}

/**
 * Shortest delay of the event loop that counts as a stall, ms. Timers of a healthy process are up to 2 ms late, and
 * congestion control reacts to a delay from 6 ms on.
 */
export const MIN_STALL_MS = 4;

/**
 * A stall makes further ones likely for one to two times this long, ms. A shorter time misses stalls of a node that has
 * few timers; a longer one hides the queue of a slow link for longer after a single stall.
 */
export const STALL_MEMORY_MS = 3_000;

/** A stall may be this many times as long as the longest seen, because a timer shows only the part after its deadline. */
const STALL_MARGIN = 2;

/** Datagrams that either socket reads in one turn of the event loop, at least. Fewer mean that it is now empty. */
export const READS_PER_TURN = 32;

/**
 * Estimates how long a datagram may have waited in the socket. A process cannot tell a stall from idleness unless a
 * timer was due. So a node that has stalled recently presumes that a datagram came right after the socket was last
 * empty, and any other node presumes that it did not wait.
 */
export class InputWait {
  /** The longest stall of the current period of `STALL_MEMORY_MS`, and of the one before, ms. */
  private longestMs = 0;
  private longestBeforeMs = 0;
  private periodEndsAt = -Infinity;
  private emptyAt = -Infinity;
  /** When the first datagram of this turn was read, and how many were. Counted only after a stall. */
  private turnAt = 0;
  private reads = 0;

  constructor(private readonly endOfTurn: (callback: () => void) => void) {}

  /** Records that the event loop was held up for this long. */
  recordDelay(ms: number, now: number): void {
    if (ms < MIN_STALL_MS) return;
    this.forgetOldStalls(now);
    this.longestMs = Math.max(this.longestMs, ms);
  }

  hasStalledRecently(now: number): boolean {
    return this.longestStallMs(now) > 0;
  }

  /** Records that a datagram was read. Returns the longest time that it may have waited, ms. */
  recordRead(now: number): number {
    const stallMs = this.longestStallMs(now);
    if (stallMs === 0) return 0;
    if (this.reads === 0) {
      this.turnAt = now;
      this.endOfTurn(this.endTurn);
    }
    this.reads++;
    return Math.min(now - this.emptyAt, STALL_MARGIN * stallMs + now - this.turnAt);
  }

  private readonly endTurn = (): void => {
    if (this.reads < READS_PER_TURN) this.emptyAt = this.turnAt;
    this.reads = 0;
  };

  private longestStallMs(now: number): number {
    this.forgetOldStalls(now);
    return Math.max(this.longestMs, this.longestBeforeMs);
  }

  private forgetOldStalls(now: number): void {
    if (now < this.periodEndsAt) return;
    this.longestBeforeMs = now < this.periodEndsAt + STALL_MEMORY_MS ? this.longestMs : 0;
    this.longestMs = 0;
    this.periodEndsAt = now + STALL_MEMORY_MS;
  }
}

/** A sender may have filled its congestion window after so many bytes. A ticker's small events never get there. */
const WINDOW_BYTES = 32_768;

/** The sender's next window arrives within this time, ms. */
const NEXT_WINDOW_MS = 10;

/** The wait is at most this fraction of the time that the new messages will take, so a steady feed loses no more. */
const MAX_WAIT_RATIO = 0.1;

/** Handlers go on after this time, even if the burst does too, ms. */
const MAX_WAIT_MS = 100;

/**
 * The messages that arrive while handlers yield. A sender transmits its next window only once the last is acknowledged,
 * so a pause that ends with an empty socket would leave a burst with its sender, where a crash loses it.
 */
export class ArrivingBurst {
  /** What their handlers are expected to take, ms. */
  private workMs = 0;
  private bytesInWindow = 0;
  private windowEndedAt = -Infinity;

  /** Call when handlers begin to yield. */
  reset(): void {
    this.workMs = 0;
    this.bytesInWindow = 0;
    this.windowEndedAt = -Infinity;
  }

  add(bytes: number, costMs: number, now: number): void {
    this.workMs += costMs;
    this.bytesInWindow += bytes;
    if (this.bytesInWindow < WINDOW_BYTES) return;
    this.bytesInWindow = 0;
    this.windowEndedAt = now;
  }

  /** Until when handlers that have yielded at `since` wait for more of it. */
  waitUntil(since: number): number {
    const maxWaitMs = Math.min(MAX_WAIT_MS, MAX_WAIT_RATIO * this.workMs);
    return Math.min(since + maxWaitMs, this.windowEndedAt + NEXT_WINDOW_MS);
  }
}

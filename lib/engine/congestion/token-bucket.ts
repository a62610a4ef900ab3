/**
 * Max timer lateness that the token bucket makes up in a burst, ms. A lower value idles the link whenever the event loop is
 * busy; a higher one overflows the path's buffer.
 */
export const CATCH_UP_MS = 20;

/** What is always made up: the lateness of a punctual timer, ms, and at least two datagrams. */
const TICK_MS = 2;
const MIN_TICK_BYTES = 2_400;

/** Paces the datagrams for one peer. The balance may go negative by one datagram, so that any size passes in time. */
export class TokenBucket {
  /** Whether to make up for a late timer. A short buffer would drop that burst at any rate. */
  catchesUp = true;
  /** The sending time that was not made up for that reason, ms. The reader resets it. */
  skippedMs = 0;
  private tokens: number;
  /** Whether something waits for the rate. */
  private isHolding = false;
  private filledAt: number | undefined;

  /** @param bytesPerMs rate, Infinity for none; @param burst most bytes at once after a pause. */
  constructor(
    private bytesPerMs: number,
    private burst: number,
  ) {
    this.tokens = burst;
  }

  /** Changes the rate. Saved tokens are kept up to the new burst size. */
  setRate(bytesPerMs: number, burst: number, now: number): void {
    this.fill(now);
    this.bytesPerMs = bytesPerMs;
    this.burst = burst;
    this.tokens = Math.min(this.tokens, burst);
  }

  /** Call only while data is queued. The sender may run `aheadMs` ahead of the rate, which delays what follows. */
  readyAt(now: number, aheadMs = 0): number {
    this.fill(now);
    this.isHolding = this.tokens <= 0;
    const readyAt = this.isHolding ? now + (1 - this.tokens) / this.bytesPerMs : now;
    return readyAt < now + aheadMs ? now : readyAt;
  }

  take(bytes: number): void {
    this.tokens -= bytes;
  }

  private get maxCatchUp(): number {
    if (this.catchesUp) return Math.max(this.burst, CATCH_UP_MS * this.bytesPerMs);
    return Math.max(MIN_TICK_BYTES, TICK_MS * this.bytesPerMs);
  }

  private fill(now: number): void {
    const elapsed = this.filledAt === undefined ? 0 : now - this.filledAt;
    this.filledAt = now;
    if (elapsed <= 0) return;
    const most = this.isHolding ? this.maxCatchUp : this.burst;
    const earned = this.tokens + elapsed * this.bytesPerMs;
    if (this.isHolding && !this.catchesUp && earned > most) this.skippedMs += (earned - most) / this.bytesPerMs;
    // Keep catch-up tokens above the burst size until they are spent.
    this.tokens = Math.max(this.tokens, Math.min(most, earned));
  }
}

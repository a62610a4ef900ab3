/**
 * For each ms in which the emitter or the median listener works, emits may wait this long for a slower one alone. A
 * listener with a quarter of the median rate needs 3; the rest covers the error of the measurement.
 */
export const WAIT_RATIO = 4.5;

/** What a listener can save up, ms: in general, and within one burst. */
const MAX_SAVED_MS = 1_000;
const MAX_BURST_MS = 30_000;

/** How much longer emits may wait for one listener alone. */
export class WaitBudget {
  ratio = WAIT_RATIO;
  private ms = MAX_SAVED_MS;
  private chargedAt = -Infinity;

  /**
   * Accounts for a wait. Returns false if the listener is too slow.
   * @param aloneSince undefined if the wait is no evidence either way.
   * @param remainingMs after a timeout, how long it will at least need for the rest.
   */
  charge(since: number, aloneSince: number | undefined, now: number, remainingMs?: number): boolean {
    this.ms = Math.max(this.ms, Math.min(MAX_SAVED_MS, this.ms + this.ratio * (since - this.chargedAt)));
    this.chargedAt = now;
    if (aloneSince === undefined) return true;
    const aloneMs = Math.max(0, now - Math.max(since, aloneSince));
    this.ms = Math.min(
      remainingMs === undefined ? MAX_SAVED_MS : MAX_BURST_MS,
      this.ms + this.ratio * (now - since - aloneMs) - aloneMs,
    );
    return this.ms >= (2 * aloneMs > now - since ? (remainingMs ?? 0) : 0);
  }
}

/**
 * For each ms in which the emitter or the median listener works, emits may wait this long for a slower one alone. A
 * listener with a quarter of the median rate needs 3; the rest covers the error of the measurement.
 */
export const WAIT_RATIO = 4.5;

/** The most that the budget holds, ms: in general, and within one burst. */
const MAX_SAVED_MS = 1_000;
const MAX_BURST_MS = 30_000;

/** How much longer emits may wait for one listener alone. Such waits spend the budget, and all other time refills it. */
export class WaitBudget {
  ratio = WAIT_RATIO;
  private ms = MAX_SAVED_MS;
  private chargedAt = -Infinity;

  /**
   * Accounts for a wait from `since` until `now`. Returns false if the listener is too slow.
   * @param aloneSince when half of the listeners had finished. Undefined if the wait says nothing about the listener's rate.
   * @param remainingMs set after a timeout: how long the listener will at least need for the rest of its backlog.
   */
  charge(since: number, aloneSince: number | undefined, now: number, remainingMs?: number): boolean {
    const refilledMs = Math.min(MAX_SAVED_MS, this.ms + this.ratio * (since - this.chargedAt));
    this.ms = Math.max(this.ms, refilledMs);
    this.chargedAt = now;
    if (aloneSince === undefined) return true;
    const waitedMs = now - since;
    const aloneMs = Math.max(0, now - Math.max(since, aloneSince));
    const maxMs = remainingMs === undefined ? MAX_SAVED_MS : MAX_BURST_MS;
    this.ms = Math.min(maxMs, this.ms + this.ratio * (waitedMs - aloneMs) - aloneMs);
    const wasMostlyAlone = 2 * aloneMs > waitedMs;
    const neededMs = wasMostlyAlone ? (remainingMs ?? 0) : 0;
    return this.ms >= neededMs;
  }
}

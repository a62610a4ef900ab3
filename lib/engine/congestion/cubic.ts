/** CUBIC (RFC 9438), for links where another flow keeps the queue full. Windows are in bytes, times in ms. */

/** Multiplicative decrease on loss. The standard value, for fairness with TCP. */
export const CUBIC_BETA = 0.7;

/** How fast a window grows away from the plateau (C), in segments per cubic second. */
const CUBIC_C = 0.4;

/** Segment size of a competing TCP flow, bytes. */
const SEGMENT_BYTES = 1_460;

/**
 * Growth per round trip in the Reno-friendly region, segments. Section 4.3 uses about 0.5, but reports lag behind TCP's
 * acks, and a flow that joins a full queue would need minutes to get its share. 1 yields too much to TCP; 2 takes too
 * much.
 */
const FRIENDLY_GROWTH = 1.6;

/**
 * The growth is this much faster after each of the first few losses. A flow enters with the small rate that it kept while
 * TCP filled the buffer, and would need ten seconds to reach its share of 100 Mbit/s. A gain of 3 takes too much.
 */
const CATCH_UP_GAIN = 2;
const CATCH_UP_LOSSES = 3;

/** Time for the window to regain its size before the loss (K). */
export function cubicReturnMs(windowAtLoss: number): number {
  return 1_000 * Math.cbrt(((windowAtLoss / SEGMENT_BYTES) * (1 - CUBIC_BETA)) / CUBIC_C);
}

/** The window `elapsedMs` after a loss (W_cubic). */
export function cubicWindow(windowAtLoss: number, returnMs: number, elapsedMs: number): number {
  return windowAtLoss + SEGMENT_BYTES * CUBIC_C * ((elapsedMs - returnMs) / 1_000) ** 3;
}

/** The Reno-friendly window (W_est), which grows faster than the cubic one for small windows. */
export function friendlyWindow(windowAtLoss: number, elapsedMs: number, roundTripMs: number): number {
  return CUBIC_BETA * windowAtLoss + (SEGMENT_BYTES * FRIENDLY_GROWTH * elapsedMs) / roundTripMs;
}

/** Window gain per round until the first loss, which finds a fair share as slow start does. */
const START_GAIN = 1.15;

/** Max gain per round after the first loss (RFC 9438, section 4.2). */
const MAX_GAIN = 1.5;

/** Max window / bytes delivered per round trip. Above 1, so that the flow can refill the queue. */
const MAX_WINDOW_TO_DELIVERED = 1.15;

/** Min window, as in TCP (RFC 5681, section 3.1). */
const MIN_BYTES = 2 * SEGMENT_BYTES;

/** Losses within one round trip plus this time, ms, are one congestion event. */
const SAME_LOSS_MS = 25;

/** The congestion window in CUBIC mode, bytes. */
export class CubicWindow {
  bytes = 0;
  private window = 0;
  private atLoss = Infinity;
  private returnMs = 0;
  private losses = 0;
  /** Start of the current epoch. */
  private since = 0;

  begin(bytes: number, now: number): void {
    this.window = bytes;
    this.bytes = bytes;
    this.atLoss = Infinity;
    this.losses = 0;
    this.since = now;
  }

  /** Restarts the epoch after a queue probe. */
  resume(now: number): void {
    this.since = now;
  }

  /**
   * Updates the window from the bytes that `arrived` per round trip and from loss above the background level. Returns
   * whether a new congestion event began.
   */
  onRound(roundTripMs: number, arrived: number, hasLost: boolean, now: number): boolean {
    // A shallow buffer drops bursts. Without this floor, window and delivery would shrink each other indefinitely.
    const afterLoss = this.atLoss === Infinity ? 0 : CUBIC_BETA * this.atLoss;
    const max = Math.max(MAX_WINDOW_TO_DELIVERED * arrived, Math.min(this.window, afterLoss), MIN_BYTES);
    this.window = Math.min(this.window, max);
    const isNewLoss = hasLost && now - this.since > roundTripMs + SAME_LOSS_MS;
    if (isNewLoss) this.shrink(now);
    else this.window = Math.max(this.window, this.grown(roundTripMs, now));
    this.window = Math.max(this.window, MIN_BYTES);
    this.bytes = Math.min(this.window, max);
    return isNewLoss;
  }

  private shrink(now: number): void {
    // Fast convergence: a shrinking flow releases extra capacity (RFC 9438, section 4.7).
    this.atLoss = this.window < this.atLoss ? (this.window * (1 + CUBIC_BETA)) / 2 : this.window;
    this.returnMs = cubicReturnMs(this.atLoss);
    this.window *= CUBIC_BETA;
    this.losses++;
    this.since = now;
  }

  private grown(roundTripMs: number, now: number): number {
    if (this.atLoss === Infinity) return this.window * START_GAIN;
    const elapsed = now - this.since;
    const target = Math.max(
      cubicWindow(this.atLoss, this.returnMs, elapsed),
      friendlyWindow(this.atLoss, this.losses <= CATCH_UP_LOSSES ? CATCH_UP_GAIN * elapsed : elapsed, roundTripMs),
    );
    return Math.min(target, MAX_GAIN * this.window);
  }
}

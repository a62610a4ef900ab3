/** With shorter slices, a sender's window grows without any wait for it, ms. */
const LONG_SLICE_MS = 45;

/** A sender may have filled its congestion window after so many bytes. A ticker's small events never get there. */
const WINDOW_BYTES = 32_768;

/** The sender's next window arrives within this time, ms. */
const NEXT_WINDOW_MS = 10;

/** The wait is at most this fraction of the time that the new messages will take. */
const MAX_WAIT_RATIO = 0.1;

/** Handlers go on after this time, even if the burst does too, ms. */
const MAX_WAIT_MS = 100;

/** A pause that brings this many times the work of the slice before it shows a burst. */
const BURST_RATIO = 2;

/** With less work, only a wait tells a full window from a steady feed. The feed pays for that once in this many ms. */
const PROBE_INTERVAL_MS = 300;

/**
 * The messages that arrive while handlers yield. A sender transmits its next window only once the last is acknowledged,
 * so a pause that ends with an empty socket would leave a burst with its sender, where a crash loses it.
 * The cost: a feed of large events that share a slow write lags by up to about 60 ms more.
 */
export class ArrivingBurst {
  private pausedAt = 0;
  private sliceMs = 0;
  /** What their handlers are expected to take, ms. */
  private workMs = 0;
  private bytesInWindow = 0;
  private windowEndedAt = -Infinity;
  /** The start of the last pause that was a probe. */
  private probedAt = -Infinity;

  /** Call when handlers begin to yield, after a slice of that length. */
  beginPause(sliceMs: number, now: number): void {
    this.pausedAt = now;
    this.sliceMs = sliceMs;
    this.workMs = 0;
    this.bytesInWindow = 0;
    this.windowEndedAt = -Infinity;
  }

  add(bytes: number, costMs: number, now: number): void {
    this.workMs += costMs;
    this.bytesInWindow += bytes;
    if (this.bytesInWindow < WINDOW_BYTES || this.sliceMs < LONG_SLICE_MS) return;
    this.bytesInWindow = 0;
    this.windowEndedAt = now;
    if (this.pausedAt - this.probedAt >= PROBE_INTERVAL_MS) this.probedAt = this.pausedAt;
  }

  /** Whether the handlers should wait for more of it. */
  isExpected(now: number): boolean {
    const isProbe = this.probedAt === this.pausedAt;
    if (!isProbe && this.workMs < BURST_RATIO * this.sliceMs) return false;
    const maxWaitMs = Math.min(MAX_WAIT_MS, MAX_WAIT_RATIO * this.workMs);
    return now < this.pausedAt + maxWaitMs && now < this.windowEndedAt + NEXT_WINDOW_MS;
  }
}

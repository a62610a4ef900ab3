/**
 * Bounds of the reordering window, ms. The minimum keeps jitter from causing NACKs. The maximum covers the delay
 * difference between paths without letting one slow path delay all NACKs.
 */
export const MIN_REORDERING_MS = 3;
export const MAX_REORDERING_MS = 150;

/** Gains of the mean and the deviation, as in RFC 6298, section 2. */
const MEAN_GAIN = 1 / 8;
const DEVIATION_GAIN = 1 / 4;

/** How long to wait before a NACK. Too short a wait causes duplicates, and too long a wait delays recovery. */
export class ReorderingWindow {
  /** Before the first sample: 30 ms in all, for the reordering of a link across an ocean. */
  private mean = 10;
  private deviation = 5;

  /** A missing segment arrived without retransmission, `ms` after it was detected. */
  reordered(ms: number): void {
    const error = Math.min(ms, MAX_REORDERING_MS) - this.mean;
    this.mean += MEAN_GAIN * error;
    this.deviation += DEVIATION_GAIN * (Math.abs(error) - this.deviation);
  }

  /** Shrinks the window after a real loss. */
  retransmitted(): void {
    this.mean -= MEAN_GAIN * this.mean;
    this.deviation -= MEAN_GAIN * this.deviation;
  }

  /** Widens the window after a needless NACK. */
  spuriousRetransmission(): void {
    this.reordered(1.5 * this.timeoutMs);
  }

  /** How long to wait for a known segment before asking, ms. */
  get timeoutMs(): number {
    return Math.min(MAX_REORDERING_MS, Math.max(MIN_REORDERING_MS, this.mean + 4 * this.deviation));
  }
}

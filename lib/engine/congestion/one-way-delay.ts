import { WindowedMinimum } from './windowed-minimum.js';

/**
 * Window of the base delay, ms. A longer one mistakes a longer route or clock drift (50 ppm is 3 ms per minute) for
 * congestion; a shorter one mistakes a standing queue for base delay.
 */
export const DELAY_WINDOW_MS = 60_000;

/** Smoothing gain of the noise estimate, and the samples it needs. */
const SMOOTHING = 1 / 16;
const NOISE_SAMPLES = 10;

/** Estimates queueing delay. Subtracting the base delay cancels the unknown clock offset (RFC 6817, section 3.4.2). */
export class OneWayDelay {
  /** By how much delays vary from one to the next, ms: half of the mean second difference, in which trends cancel. */
  noiseMs = 0;
  private readonly baseDelay = new WindowedMinimum(DELAY_WINDOW_MS);
  private last = NaN;
  private lastDifference = NaN;
  private samples = 0;

  get isNoiseKnown(): boolean {
    return this.samples >= NOISE_SAMPLES;
  }

  /**
   * Adds a one-way delay and returns the queueing delay, ms.
   * @param roundTripExcessMs round trip above the minimum. The first sample takes it for an outbound queue.
   * @param isSteady whether the send rate is stable, so that variation counts as noise.
   */
  sample(ms: number, roundTripExcessMs: number, isSteady: boolean, now: number): number {
    this.baseDelay.sample(this.baseDelay.value === Infinity ? ms - Math.max(0, roundTripExcessMs) : ms, now);
    const difference = ms - this.last;
    const second = Math.abs(difference - this.lastDifference);
    if (!Number.isNaN(second) && (isSteady || !this.isNoiseKnown)) {
      // A plain mean at first.
      this.samples++;
      this.noiseMs += Math.max(SMOOTHING, 1 / this.samples) * (second / 2 - this.noiseMs);
    }
    this.last = ms;
    this.lastDifference = difference;
    return ms - this.baseDelay.value;
  }

  /** Call when the route may have become longer. */
  resetBaseDelay(): void {
    this.baseDelay.reset();
  }
}

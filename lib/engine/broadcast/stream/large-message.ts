import type { Timer } from '../../base/timer-heap.js';

/** Messages with more segments are offered. For smaller ones, a flood costs less than an offer's round trip. */
export const FLOOD_SEGMENTS = 4;

/**
 * A message has paused after this many usual intervals without a segment, at least `MIN_PAUSE_MS`. A shorter time NACKs
 * segments in flight on slow links; a longer one detects tail loss late.
 */
const PAUSE_INTERVALS = 4;
const MIN_PAUSE_MS = 20;
const INTERVAL_GAIN = 1 / 8;

/** A stream's newest large message in flight. */
export class LargeMessage {
  isOffered = false;
  /** Graft attempts since the last segment. */
  grafts = 0;
  /** When a segment of an earlier large message last came, behind which this one may be queued. */
  queuedAt = -Infinity;
  /** Highest segment that came. */
  private newest = 0;
  /** When a segment came last, and the mean time between two, smoothed, ms. */
  arrivedAt = -Infinity;
  intervalMs = 0;

  constructor(
    readonly first: number,
    readonly last: number,
    readonly timer: Timer,
  ) {}

  get hasBegun(): boolean {
    return this.arrivedAt !== -Infinity;
  }

  arrived(sequence: number, now: number): void {
    this.grafts = 0;
    this.newest = Math.max(this.newest, sequence);
    if (this.hasBegun) this.intervalMs += INTERVAL_GAIN * (now - this.arrivedAt - this.intervalMs);
    this.arrivedAt = now;
  }

  /** First sequence presumed in flight, since eager peers send in order; Infinity after a pause. */
  comingFrom(now: number): number {
    return this.isComing(now) ? Math.max(this.first, this.newest + 1) : Infinity;
  }

  /** Whether the next segment is still to be expected. */
  isComing(now: number): boolean {
    if (!this.hasBegun) return this.timer.isSet;
    return now - this.arrivedAt < Math.max(MIN_PAUSE_MS, PAUSE_INTERVALS * this.intervalMs);
  }
}

import { HEADER_BYTES } from './bottleneck.js';

/** A policer: it drops what exceeds its token bucket, and delays nothing. */
export class RateLimiter {
  /** When the bucket will be full again. */
  private fullAt = 0;

  constructor(
    private readonly bytesPerSecond: number,
    private readonly bucketBytes: number,
  ) {}

  /** Returns `now`, or `Infinity` if the datagram is dropped. */
  cross(payloadBytes: number, now: number): number {
    const bytesPerMs = this.bytesPerSecond / 1_000;
    const fullAt = Math.max(now, this.fullAt) + (payloadBytes + HEADER_BYTES) / bytesPerMs;
    if ((fullAt - now) * bytesPerMs > this.bucketBytes) return Infinity;
    this.fullAt = fullAt;
    return now;
  }
}

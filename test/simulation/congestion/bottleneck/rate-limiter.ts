import { Bottleneck, type Clock } from './bottleneck.js';

/** A policer: it drops what exceeds its token bucket, and delays nothing. */
export class RateLimiter extends Bottleneck {
  /** When the bucket will be full again. */
  private fullAt = 0;

  constructor(
    clock: Clock,
    rate: number,
    private readonly bucketBytes: number,
  ) {
    super(clock, rate, 0);
  }

  override send(bytes: number, onArrival: () => void): boolean {
    const { now } = this.clock;
    const fullAt = Math.max(now, this.fullAt) + bytes / this.rate;
    if ((fullAt - now) * this.rate > this.bucketBytes) {
      this.dropped++;
      return false;
    }
    this.fullAt = fullAt;
    this.passed++;
    onArrival();
    return true;
  }
}

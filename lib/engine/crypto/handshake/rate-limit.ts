/** Allows `rate` operations per second, and `burst` at once. */
export class RateLimit {
  private tokens: number;

  constructor(
    private readonly rate: number,
    private readonly burst: number,
    private updatedAt = -Infinity,
  ) {
    this.tokens = burst;
  }

  take(now: number, count = 1): boolean {
    if (now > this.updatedAt) {
      this.tokens = Math.min(this.burst, this.tokens + ((now - this.updatedAt) * this.rate) / 1000);
      this.updatedAt = now;
    }
    if (this.tokens < count) return false;
    this.tokens -= count;
    return true;
  }
}

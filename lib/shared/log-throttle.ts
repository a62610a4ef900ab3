/** Lets one message per key and interval through, so that a repeating fault cannot flood the log. */
export class LogThrottle {
  /** Oldest first. */
  private readonly loggedAt = new Map<string, number>();

  /** @param maxKeys How many different keys pass per interval. */
  constructor(
    private readonly clock: { now(): number },
    private readonly intervalMs: number,
    private readonly maxKeys = Infinity,
  ) {}

  /** Returns whether to log now. If so, the key's interval starts. */
  admit(key = ''): boolean {
    const now = this.clock.now();
    for (const [other, at] of this.loggedAt) {
      if (now - at < this.intervalMs) break;
      this.loggedAt.delete(other);
    }
    if (this.loggedAt.has(key) || this.loggedAt.size >= this.maxKeys) return false;
    this.loggedAt.set(key, now);
    return true;
  }
}

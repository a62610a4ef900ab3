/**
 * Timer lateness that counts as a stall (blocked event loop, stopped process, suspended machine), ms. Lower values
 * count every long handler; higher ones let a stalled node suspect healthy peers.
 */
export const LATE_TIMER_MS = 250;

/**
 * How long verdicts are deferred after a stall, ms, so that queued replies are read first. Also the min gap between
 * grace periods, so that a node that keeps stalling still detects failures.
 */
export const STALL_GRACE_MS = 1_000;

/**
 * Max score. Each point adds one base timeout (Lifeguard's local health multiplier, arXiv 1707.00788, section 4.1,
 * which allows 8). Higher values keep a recovered node slow to detect failures.
 */
export const WORST_SCORE = 3;

/** Time without a penalty after which the score drops by one, ms. */
export const RECOVERY_MS = 5_000;

/**
 * Extra silence required per stall point before probing, in detection times. Indirect probes would keep an overloaded
 * host overloaded. Higher values delay detection on busy hosts.
 */
export const STALL_TIMEOUT_FACTOR = 2;

class Score {
  private points = 0;
  private countedAt = -Infinity;

  /** @param healedUntil the time up to which decay is applied. */
  count(now: number, healedUntil = now): void {
    this.points = Math.min(this.at(healedUntil) + 1, WORST_SCORE);
    this.countedAt = now;
  }

  at(now: number): number {
    if (now <= this.countedAt) return this.points;
    return Math.max(0, this.points - Math.floor((now - this.countedAt) / RECOVERY_MS));
  }
}

/** How far this node can trust its failure detection. See "Local health" in docs/internals/protocol/membership.md. */
export class LocalHealth {
  private readonly penalties = new Score();
  private readonly stalls = new Score();
  /** When a timer last fired on time. The stall score does not decay beyond this time. */
  private timelyAt = -Infinity;
  /** No verdict before this time, monotonic ms. */
  graceUntil = -Infinity;

  woke(now: number, lateMs: number): void {
    if (lateMs < LATE_TIMER_MS) {
      this.timelyAt = now;
      return;
    }
    if (now >= this.graceUntil + STALL_GRACE_MS) this.graceUntil = now + STALL_GRACE_MS;
    this.stalls.count(now, this.timelyAt);
    this.penalize(now);
  }

  /** Whether stalls are only occasional. A node that stalls constantly must not announce itself after each one. */
  get isSteady(): boolean {
    return this.stalls.at(this.timelyAt) < WORST_SCORE;
  }

  /** Extra silence required before probing, in detection times. */
  get extraTimeout(): number {
    return this.stalls.at(this.timelyAt) * STALL_TIMEOUT_FACTOR;
  }

  /** Records evidence of a local fault. */
  penalize(now: number): void {
    this.penalties.count(now);
  }

  /** 0 when all is well, at most `WORST_SCORE`. */
  score(now: number): number {
    return this.penalties.at(now);
  }

  /** Timeout multiplier; 1 when healthy. */
  factor(now: number): number {
    return 1 + this.score(now);
  }
}

/** A loss is remembered for this long, ms. */
const LOSS_MEMORY_MS = 60_000;

/** A loss and a queue within this many ms of each other are congestion, which then lasts as long. */
export const CONGESTION_MS = 5_000;

/** The allowance for a member's pauses is at most this long, and halves in the second time, ms. */
const MAX_PAUSE_MS = 500;
const PAUSE_HALF_LIFE_MS = 10_000;

/** Remembers why a member's acks were late. See "Why an ack is late" in docs/internals/protocol/paths.md. */
export class LateAcks {
  private lostAt = -Infinity;
  private queuedAt = -Infinity;
  private congestedAt = -Infinity;
  private pauseMs = 0;
  private pausedAt = 0;

  hasRecentLoss(now: number): boolean {
    return now - this.lostAt < LOSS_MEMORY_MS;
  }

  /** Whether a frame was lost within that many ms, and not to congestion. */
  hasRandomLoss(now: number, withinMs = LOSS_MEMORY_MS): boolean {
    return now - this.lostAt < withinMs && this.lostAt - this.congestedAt >= CONGESTION_MS;
  }

  isCongested(now: number): boolean {
    return now - this.congestedAt < CONGESTION_MS;
  }

  /** How long an ack may take before that is a sign of loss, going by the recent pauses, ms. */
  allowanceMs(now: number): number {
    return this.pauseMs === 0 ? 0 : this.pauseMs * 2 ** ((this.pausedAt - now) / PAUSE_HALF_LIFE_MS);
  }

  recordLoss(now: number): void {
    this.lostAt = now;
    this.pauseMs = 0;
    if (now - this.queuedAt < CONGESTION_MS) this.congestedAt = now;
  }

  recordQueue(now: number): void {
    this.queuedAt = now;
    // Copies would overflow a queue that is still standing.
    const memoryMs = this.isCongested(now) ? LOSS_MEMORY_MS : CONGESTION_MS;
    if (now - this.lostAt < memoryMs) this.congestedAt = now;
  }

  /** An overdue ack has come after this many ms. */
  recordPause(ms: number, now: number): void {
    // On a lossy path, the first ack was more likely lost.
    if (this.hasRandomLoss(now)) return;
    this.pauseMs = Math.min(MAX_PAUSE_MS, Math.max(this.allowanceMs(now), 1.25 * ms));
    this.pausedAt = now;
  }
}

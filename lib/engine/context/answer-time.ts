import { RoundTripEstimator } from '../base/round-trip-estimator.js';

/** How long the answers to a starved node take, from whichever member is quickest. Times are monotonic ms. */
export class AnswerTime {
  /** How late both of the last two timers were. An answer would have waited as long. */
  lateMs = 0;
  private readonly waits = new RoundTripEstimator();
  /** When the newest answered frame has left. */
  private answeredUntil = -Infinity;
  /** When a later frame has left that has timed out. */
  private unansweredSince = Infinity;
  private backoffMs = 0;

  get timeoutMs(): number {
    const { smoothedMs = 0, deviationMs } = this.waits;
    return Math.max(2 * smoothedMs + 4 * deviationMs, this.backoffMs, 2 * this.lateMs);
  }

  recordAnswer(sentAt: number, waitedMs: number): void {
    // An answer that another has overtaken says something about its sender, and nothing about this node.
    if (sentAt < this.answeredUntil) return;
    this.answeredUntil = sentAt;
    this.waits.add(Math.max(0, waitedMs));
    if (sentAt < this.unansweredSince) return;
    this.unansweredSince = Infinity;
    this.backoffMs = 0;
  }

  /** Backs off for all members together, but only while input keeps coming, behind which the answer may wait. */
  recordTimeout(sentAt: number, heardAt: number): void {
    if (sentAt <= this.answeredUntil) return;
    this.unansweredSince = Math.min(this.unansweredSince, sentAt);
    this.backoffMs = 2 * (heardAt - this.unansweredSince);
  }
}

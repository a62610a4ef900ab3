import type { NodeId } from '../base/node-id.js';
import { RoundTripEstimator } from '../base/round-trip-estimator.js';

/** An answer has waited behind other input if it takes this many ms, and so many times as long as timers are late. */
const SLOW_MS = 500;
const SLOW_STALLS = 2.5;

/** A quicker answer shows that the node has caught up, ms. */
const QUICK_MS = 250;

/** Loss and dead members cause timeouts too. But if so many members time out and none answers, the cause is here. */
const SILENT_MEMBERS = 3;

/** The backoff ends here unless input is known to be unread, ms. */
const MAX_BLIND_BACKOFF_MS = 1_000;

/** How long the answers to a starved node take, from whichever member is quickest. Times are monotonic ms. */
export class AnswerTime {
  /** Whether input waits for many turns of the event loop. A node that only has long turns reads all of it in each. */
  hasUnreadInput = false;
  private readonly waits = new RoundTripEstimator();
  /** When the first frame after `answeredUntil` has left that has timed out. */
  private unansweredSince = Infinity;
  private backoffMs = 0;
  private readonly silent = new Set<NodeId>();

  /** @param answeredUntil when the newest answered frame has left. Earlier ones do not count. */
  constructor(private answeredUntil: number) {}

  get timeoutMs(): number {
    const { smoothedMs = 0, deviationMs } = this.waits;
    const backoffMs = this.hasUnreadInput ? this.backoffMs : Math.min(MAX_BLIND_BACKOFF_MS, this.backoffMs);
    return Math.max(2 * smoothedMs + 4 * deviationMs, backoffMs);
  }

  /** @param stallMs how late timers have lately been at most. */
  recordAnswer(sentAt: number, waitedMs: number, stallMs: number): void {
    // An answer that another has overtaken says something about its sender, and nothing about this node.
    if (sentAt < this.answeredUntil) return;
    this.answeredUntil = sentAt;
    this.waits.add(waitedMs);
    this.waits.limit(2 * waitedMs + QUICK_MS);
    if (waitedMs >= Math.max(SLOW_MS, SLOW_STALLS * stallMs)) this.hasUnreadInput = true;
    if (waitedMs < QUICK_MS) this.hasUnreadInput = false;
    if (sentAt < this.unansweredSince) return;
    this.unansweredSince = Infinity;
    this.backoffMs = 0;
    this.silent.clear();
  }

  /** Input has waited this long, and is still unread. */
  recordUnread(ms: number): void {
    this.hasUnreadInput = true;
    this.waits.add(ms);
  }

  /** Backs off for all members together, but only while input keeps coming, behind which the answer may wait. */
  recordTimeout(id: NodeId, sentAt: number, heardAt: number): void {
    if (sentAt <= this.answeredUntil) return;
    this.unansweredSince = Math.min(this.unansweredSince, sentAt);
    this.backoffMs = 2 * (heardAt - this.unansweredSince);
    if (this.silent.size < SILENT_MEMBERS) this.silent.add(id);
    if (this.silent.size === SILENT_MEMBERS) this.hasUnreadInput = true;
  }
}

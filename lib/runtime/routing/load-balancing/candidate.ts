import { hashOf } from './affinity.js';
import type { MemberHealth } from './reachability.js';
import type { MemberIdentity } from '../../messaging/request-types.js';

/** Added to every latency, ms, so that differences of a few milliseconds do not count. */
export const SLACK_MS = 10;

const LATENCY_GAIN = 1 / 4;
const FAILURE_GAIN = 1 / 8;

/** An idle member's latency decays over this many times itself, so that the slower it was, the later it is tried again. */
const DECAY_RATIO = 4;
const MAX_DECAY_MS = 8_000;

/** Measurements older than this no longer show that a member is avoided. */
const EVIDENCE_MS = 60_000;

const FAILURE_DECAY_MS = 5_000;
const MIN_SUCCESS_RATE = 0.001;

/**
 * How a request ended for the member that it was sent to.
 *
 * - `replied`: its first reply arrived.
 * - `failed`: an error or a refusal arrived. A quick one says nothing about the member's speed.
 * - `unanswered`: it was cancelled, timed out or lost. Its latency is at least the time that has passed.
 * - `withdrawn`: it was never transmitted.
 */
export type AttemptOutcome = 'replied' | 'failed' | 'unanswered' | 'withdrawn';

/** A member that serves a name, with what this node's requests for that name have measured. Times are monotonic ms. */
export class Candidate {
  /** Requests for the name that await their first reply. */
  open = 0;
  /** Ranks the member for each key. */
  readonly seed: number;
  /** Geometric moving average, which a rare slow request moves little. Includes the slack; 0 until it is measured. */
  private latencyMs = 0;
  private measuredAt = 0;
  /** Moving average of the open requests under which the latency was measured. 0 until a reply has arrived. */
  private depth = 0;
  private failureRate = 0;
  private ratedAt = 0;
  /** The last reply, or the first request after a pause. */
  private progressAt = 0;
  /** The last latency, and the lower of the last two. */
  private lastMs = 0;
  private repeatedMs = 0;

  constructor(
    readonly member: MemberIdentity,
    readonly health: MemberHealth,
    readonly isLocal: boolean,
  ) {
    this.seed = hashOf(member.id);
  }

  /** The latency as it was last measured. Infinity if the member has not replied, or mostly with errors. */
  get measuredMs(): number {
    return this.depth === 0 || this.failureRate > 0.5 ? Infinity : this.latencyMs;
  }

  /** The failure rate as it was last measured. It decays until the member is tried again. */
  recentFailures(now: number): number {
    return now - this.ratedAt < EVIDENCE_MS ? this.failureRate : 0;
  }

  /** A latency that the member has not undercut of late. Unlike the average, one slow reply does not raise it. */
  sustainedMs(now: number): number {
    const stuckMs = this.open > 1 ? now - this.progressAt : 0;
    return Math.max(stuckMs, now - this.measuredAt < EVIDENCE_MS ? this.repeatedMs : 0);
  }

  successRate(now: number): number {
    return Math.max(MIN_SUCCESS_RATE, 1 - this.failuresAt(now));
  }

  /**
   * The time per successful request that is to be expected now, at least `floorMs` per try. The latency decays only while
   * no request is open, so a member that was slow is tried with one request at a time.
   */
  expectedMs(floorMs: number, now: number, scale = 1): number {
    let ms = scale * this.latencyMs;
    if (this.open === 0 && ms > floorMs) ms *= this.decay(now);
    // One overdue request is common. Several without any reply show a stuck member long before they time out.
    else if (this.open > 1) ms = Math.max(ms, now - this.progressAt);
    return Math.max(ms, floorMs) / this.successRate(now);
  }

  /** Like `expectedMs`, but assumes that requests queue at the member, so that its latency has fallen with its backlog. */
  hopedMs(floorMs: number, now: number): number {
    return this.expectedMs(floorMs, now, Math.min(1, (this.open + 1) / this.depth));
  }

  /** Like `expectedMs`, but assumes that requests queue at the member, so that its latency has risen with its backlog. */
  fearedMs(floorMs: number, now: number): number {
    const depth = 1 + this.open / this.successRate(now);
    return this.expectedMs(floorMs, now) * Math.max(1, depth / Math.max(1, this.depth));
  }

  /** Returns the number of open requests. */
  begin(now: number): number {
    if (this.open === 0) this.progressAt = now;
    this.open++;
    this.health.open++;
    return this.open;
  }

  end(outcome: AttemptOutcome, sentAt: number, depth: number, now: number): void {
    this.open--;
    this.health.open--;
    if (outcome === 'withdrawn') return;
    const ms = now - sentAt + SLACK_MS;
    if (outcome !== 'unanswered') {
      this.progressAt = now;
      const failures = this.failuresAt(now);
      this.failureRate = failures + FAILURE_GAIN * (Number(outcome === 'failed') - failures);
      if (this.failureRate < MIN_SUCCESS_RATE) this.failureRate = 0;
      this.ratedAt = now;
    }
    if (outcome !== 'replied' && ms <= this.latencyMs) return;
    // After an unanswered request, the next try may be a minute away.
    this.repeatedMs = outcome === 'unanswered' ? ms : Math.min(ms, this.lastMs);
    this.lastMs = ms;
    if (outcome === 'unanswered' || this.depth === 0) {
      this.latencyMs = ms;
      // A request that is never answered may have had no queue before it.
      this.depth = outcome === 'replied' ? depth : Math.min(this.depth, 1);
    } else {
      const gain = Math.max(LATENCY_GAIN, 1 - this.decay(sentAt));
      this.latencyMs = blend(this.latencyMs, ms, gain);
      this.depth = blend(this.depth, depth, gain);
    }
    this.measuredAt = now;
  }

  private failuresAt(now: number): number {
    return this.failureRate === 0 ? 0 : this.failureRate * Math.exp((this.ratedAt - now) / FAILURE_DECAY_MS);
  }

  private decay(now: number): number {
    if (now <= this.measuredAt) return 1;
    return Math.exp((this.measuredAt - now) / Math.min(MAX_DECAY_MS, DECAY_RATIO * this.latencyMs));
  }
}

/** One step of a geometric moving average. */
export function blend(average: number, sample: number, gain: number): number {
  return average * (sample / average) ** gain;
}

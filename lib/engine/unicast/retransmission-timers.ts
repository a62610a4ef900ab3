import type { NodeId } from '../base/node-id.js';
import type { EngineContext } from '../context/engine-context.js';
import { PressureLevel } from '../context/pressure.js';
import type { Peer } from '../peers/peer.js';
import { ACK_DELAY_MS, type AckAllowance } from './ack-delay.js';
import { CONGESTION_MS, type LateAcks } from './late-acks.js';
import type { PathMonitor } from './path-monitor.js';
import type { PathSelector } from './path-selector.js';
import type { SendStream } from './send-stream.js';

/** Without a prompt ack, the sender sends so many tail loss probes (RFC 8985). */
const LOSS_PROBES = 3;

const DIAL_RETRY_MS = 250;

/** Which timer has expired. If both have, it is the timeout. */
export type Expiry = 'loss_probe' | 'timeout';

/**
 * Decides when a stream without acks sends again: after the retransmission timeout, and for urgent data sooner, as a tail
 * loss probe. The connection wakes up at `nextAt`. A parameter `next` is the member or its relay, if there is a session.
 */
export class RetransmissionTimers {
  /** How often a timer has expired since the last reset. */
  expiries = 0;
  /** Since when an overdue ack has been awaited. Infinity while none is overdue. */
  overdueSince = Infinity;
  private armedAt = 0;
  /** Each is Infinity while it is not armed. */
  private timeoutAt = Infinity;
  private lossProbeAt = Infinity;

  constructor(
    private readonly id: NodeId,
    private readonly selector: PathSelector,
    private readonly path: PathMonitor,
    private readonly acks: AckAllowance,
    private readonly lateAcks: LateAcks,
    private readonly context: Pick<EngineContext, 'pressure' | 'ownDelay'>,
  ) {}

  get nextAt(): number {
    const { pressure } = this.context;
    // A shortage of CPU may have begun since the timers were armed.
    const waitMs = pressure.isRuledOut ? 0 : pressure.retryMs(this.id, this.armedAt);
    return Math.max(this.armedAt + waitMs, Math.min(this.timeoutAt, this.lossProbeAt));
  }

  get isTimeoutArmed(): boolean {
    return this.timeoutAt !== Infinity;
  }

  /** The timeout while there is no session. */
  get dialRetryMs(): number {
    return Math.max(DIAL_RETRY_MS, 1.5 * this.selector.roundTripMs);
  }

  armTimeout(stream: SendStream, next: Peer | undefined, now: number): void {
    this.armedAt = now;
    this.timeoutAt = now + (next === undefined ? this.dialRetryMs : this.timeoutMs(stream, next, now));
  }

  cancelTimeout(): void {
    this.timeoutAt = Infinity;
  }

  /** Does nothing if a probe is armed, or if the probes are used up. */
  armLossProbe(next: Peer | undefined, now: number): void {
    if (this.lossProbeAt === Infinity && this.expiries < LOSS_PROBES)
      this.lossProbeAt = now + this.lossProbeMs(next, now);
  }

  /** Disarms the timer that is due, if any. A timeout disarms the loss probe too. */
  expire(now: number): Expiry | 'none' {
    if (now < this.nextAt) return 'none';
    this.expiries++;
    this.context.ownDelay.recordTimeout(this.id, this.armedAt);
    this.lossProbeAt = Infinity;
    if (now < this.timeoutAt) return 'loss_probe';
    this.timeoutAt = Infinity;
    return 'timeout';
  }

  /** Call when an ack shows progress, an idle stream gets data, or a new session begins. */
  reset(): void {
    this.timeoutAt = Infinity;
    this.lossProbeAt = Infinity;
    this.expiries = 0;
    this.overdueSince = Infinity;
  }

  /** The wait for a prompt ack. */
  private lossProbeMs(next: Peer | undefined, now: number): number {
    const { roundTripMs, delay } = this.selector;
    // A handshake takes two round trips.
    const roundTrips = next === undefined ? 2.5 : 1.25;
    const expectedMs = roundTrips * Math.max(roundTripMs, delay.lastMs) + 1.5;
    return Math.max(expectedMs, this.lateAcks.allowanceMs(now)) * Math.max(1, this.expiries);
  }

  /** The retransmission timeout, with exponential backoff. */
  private timeoutMs({ roundTrip, oldestSentAt }: SendStream, next: Peer, now: number): number {
    const expectedMs = roundTrip.smoothedMs ?? 2 * (next.roundTrip.smoothedMs ?? next.current.answeredAfterMs);
    const ackDelayMs = 2 * ACK_DELAY_MS.normal + this.acks.remainingMs(oldestSentAt ?? now, now);
    return this.path.backOff(expectedMs + 4 * roundTrip.deviationMs + ackDelayMs, now, this.isAnythingFull(now));
  }

  /**
   * Whether a full link or CPU may explain a silence. Only acks show congestion, so it counts as of the last one, and
   * on any path: the stream that suffers most may have had none.
   */
  private isAnythingFull(now: number): boolean {
    const { pressure } = this.context;
    const isStarved = !pressure.isRuledOut && pressure.level(now) >= PressureLevel.starved;
    return isStarved || this.path.progressAt - pressure.congestedAt < CONGESTION_MS;
  }
}

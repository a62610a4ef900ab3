import type { Member } from '../base/member.js';
import type { NodeId } from '../base/node-id.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import { detectionMs } from './failure-detector.js';
import type { LocalHealth } from './local-health.js';

/**
 * Confirmations that reduce the suspicion timeout to its min (2 in memberlist too). With fewer, two unhealthy nodes can
 * quickly remove a member; more delay detection for nodes with few links. Must be below `MAX_SUSPECTERS`.
 */
const CONFIRMATIONS = 2;

/**
 * Timeout multiplier for an unconfirmed suspicion (6 in memberlist). Lower values let packet loss at one monitor remove
 * a member; higher ones delay detection for a node with one link.
 */
export const UNCONFIRMED_FACTOR = 3;

/**
 * Extra timeout on nodes without a session to the suspect, in detection times. Lets a last-moment refutation spread
 * beyond its peers. Higher values delay detection when those peers failed too.
 */
export const NON_PEER_EXTRA_RATIO = 0.5;

/** The timeout in ms (Lifeguard, arXiv 1707.00788, 4.2). See "Suspicion" in docs/internals/protocol/membership.md. */
export function suspicionMs(confirmations: number, possible: number, min: number, max: number): number {
  const wanted = Math.min(CONFIRMATIONS, possible);
  if (confirmations >= wanted) return min;
  return max - ((max - min) * Math.log(confirmations + 1)) / Math.log(wanted + 1);
}

interface SuspicionsHost {
  /** Live members, ourselves included. */
  liveCount(): number;
  isPeer(member: Member): boolean;
  /** Whether a packet came from the member after `since`. If so, also sends it the suspicion to refute. */
  hasReceivedSince(member: Member, since: number): boolean;
  /** The suspicion was not refuted in time. */
  expired(member: Member, now: number): void;
}

interface Suspicion {
  since: number;
  isReportedDown: boolean;
  readonly timer: Timer;
}

/** Runs a timer for each suspect, within which it can refute the suspicion. */
export class Suspicions {
  private readonly byId = new Map<NodeId, Suspicion>();

  constructor(
    private readonly context: EngineContext,
    private readonly health: LocalHealth,
    private readonly host: SuspicionsHost,
  ) {}

  get size(): number {
    return this.byId.size;
  }

  get suspects(): Iterable<NodeId> {
    return this.byId.keys();
  }

  /** Call when the state or the suspecters change. `isReportedDown` means that the suspicion was a `down` report. */
  changed(member: Member, isNewIncarnation: boolean, now: number, isReportedDown = false): void {
    const suspicion = this.byId.get(member.id);
    const isSuspect = member.state === 'suspect';
    if (isSuspect && suspicion !== undefined && !isNewIncarnation) {
      suspicion.isReportedDown ||= isReportedDown;
      return this.schedule(suspicion, member, now);
    }
    if (suspicion !== undefined) this.context.timers.cancel(suspicion.timer);
    this.byId.delete(member.id);
    if (!isSuspect) return;
    const fresh: Suspicion = { since: now, isReportedDown, timer: new Timer(at => this.expire(fresh, member, at)) };
    this.byId.set(member.id, fresh);
    this.schedule(fresh, member, now);
  }

  private schedule(suspicion: Suspicion, member: Member, now: number): void {
    this.context.timers.set(suspicion.timer, Math.max(this.endOf(suspicion, member, now), now));
  }

  private endOf({ since, isReportedDown }: Suspicion, member: Member, now: number): number {
    const wellMs = detectionMs(this.context.options.heartbeat);
    const min = wellMs * this.health.factor(now);
    const confirmations = member.suspectedBy.length - 1;
    // Neither the member nor its first suspecter can confirm.
    const possible = this.host.liveCount() - 2;
    const nonPeerExtraMs = this.host.isPeer(member) ? 0 : NON_PEER_EXTRA_RATIO * min;
    const lastsMs = suspicionMs(confirmations, possible, min, UNCONFIRMED_FACTOR * min) + nonPeerExtraMs;
    // The sender of a `down` report has already waited. Allow only time for a refutation, regardless of local health.
    return since + (isReportedDown ? Math.min(lastsMs, (1 + NON_PEER_EXTRA_RATIO) * wellMs) : lastsMs);
  }

  private expire(suspicion: Suspicion, member: Member, now: number): void {
    const { timers, pressure } = this.context;
    const end = Math.max(pressure.reviewAt(member.id, this.endOf(suspicion, member, now), now), this.health.graceUntil);
    if (now < end) return timers.set(suspicion.timer, end);
    if (this.host.hasReceivedSince(member, suspicion.since)) {
      suspicion.since = now;
      suspicion.isReportedDown = false;
      return this.schedule(suspicion, member, now);
    }
    this.host.expired(member, now);
  }
}

import type { Pressure } from '../context/pressure.js';
import type { Peer } from '../peers/peer.js';
import type { LateAcks } from './late-acks.js';
import type { PathSelector } from './path-selector.js';
import type { Speculation } from './speculation.js';

/**
 * What the next message to a member must allow for. Most paths are settled: direct and near, with a certain session, a steady
 * round trip, no recent loss and no shortage of CPU. Such a path needs no relay and no copy, and is not looked at again until
 * one of these changes. Times are monotonic ms.
 */
export class PathCondition {
  isSettled = false;
  /** Whether acks may wait. A relayed frame is always acknowledged at once. */
  isCalm = true;
  /** Whether the path has lately lost a frame, and not to congestion. */
  isLossy = false;
  /** See `Speculation.isUnderPressure()`. */
  isUnderPressure = false;

  constructor(
    private readonly pressure: Pick<Pressure, 'isRuledOut'>,
    private readonly selector: PathSelector,
    private readonly lateAcks: LateAcks,
    private readonly speculation: Speculation,
  ) {}

  /** The link that carries the stream. Undefined on the direct path. */
  get relay(): Peer | undefined {
    return this.isSettled ? undefined : this.selector.relay;
  }

  /** Returns whether the path is still settled. @param peer the member, if there is a session. */
  confirm(peer: Peer | undefined, now: number): boolean {
    this.isSettled &&= this.pressure.isRuledOut && peer !== undefined && peer.isSessionCertain(now);
    return this.isSettled;
  }

  /** Call after a loss, a timeout, a new round trip, or an ack through a relay. */
  unsettle(): void {
    this.isSettled = false;
  }

  /** Brings the fields up to date for a message. Returns whether the path is settled. */
  review(peer: Peer | undefined, now: number): boolean {
    if (this.confirm(peer, now)) return true;
    const { lateAcks, speculation } = this;
    this.isCalm = !lateAcks.hasRecentLoss(now) && this.selector.name === 'direct';
    this.isLossy = lateAcks.hasRandomLoss(now);
    this.isUnderPressure = speculation.isUnderPressure(now);
    this.isSettled = this.isCalm && !this.isUnderPressure && speculation.isNeedless;
    return this.confirm(peer, now);
  }
}

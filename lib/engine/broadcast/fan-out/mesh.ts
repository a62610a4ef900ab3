import { isObserverId, type NodeId } from '../../base/node-id.js';
import type { EngineContext } from '../../context/engine-context.js';
import { PressureLevel } from '../../context/pressure.js';
import type { Dialer } from '../../crypto/handshake/handshakes.js';
import { REKEY_AFTER_MS } from '../../crypto/session-limits.js';
import type { Membership } from '../../membership/membership.js';
import type { PeerTable } from '../../peers/peer-table.js';
import type { Peer } from '../../peers/peer.js';

/**
 * The sizes of a cluster that fans out. A smaller one sends most events by unicast, which repairs a loss within
 * milliseconds. In a larger one, the copies and the handshakes would take too much of an origin's time.
 */
export const MIN_MEMBERS = 18;
export const MAX_MEMBERS = 128;

/** Sessions are opened so many at a time, so that a node that is short of CPU opens them slowly. */
const MAX_DIALS = 4;

/**
 * Renewing a session costs about as much as flooding one event to a member. So origins keep their sessions while the cluster
 * gossips this many events for each member between two renewals. A burst counts as one event in `BURST_MS`.
 */
const EVENTS_PER_MEMBER = 1.2;
const BURST_MS = 100;

/** The sessions with all members, which an origin needs to fan out. Observers take no part. */
export class Mesh {
  /** The members, including this node. */
  size = 1;
  /** Until when the cluster gossips enough events to repay the sessions. */
  busyUntil = -Infinity;
  /** New frames of one-segment messages since the last review, of any origin. */
  newEvents = 0;
  private recentEvents = 0;
  private reviewedAt = -Infinity;
  /** A member of release 0.16.0. It drops idle sessions, so it is remembered beyond its own. */
  private outdated: NodeId | undefined;

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly membership: Pick<Membership, 'table' | 'self'>,
    private readonly dialer: Dialer,
  ) {
    membership.table.watch({
      added: ({ id }) => (this.size += Number(!isObserverId(id))),
      removed: ({ id }) => (this.size -= Number(!isObserverId(id))),
    });
  }

  get hasOutdatedMember(): boolean {
    return this.outdated !== undefined && this.membership.table.isLive(this.outdated);
  }

  review(now: number): void {
    const elapsedMs = Math.min(now - this.reviewedAt, REKEY_AFTER_MS);
    this.recentEvents *= Math.exp(-elapsedMs / REKEY_AFTER_MS);
    this.recentEvents += Math.min(this.newEvents, elapsedMs / BURST_MS);
    this.newEvents = 0;
    this.reviewedAt = now;
    if (this.recentEvents > EVENTS_PER_MEMBER * this.size) this.busyUntil = now + REKEY_AFTER_MS;
    if (this.size > MAX_MEMBERS || this.hasOutdatedMember) return;
    this.outdated = this.peers.all().find(peer => !peer.takesFanOut && !peer.isObserver)?.id;
  }

  /** Undefined unless every member can be sent a copy. */
  recipients(now: number): Peer[] | undefined {
    const peers = this.membership.table.live.flatMap(({ id }) => (isObserverId(id) ? [] : this.connectedPeer(id, now)));
    return peers.every((peer): peer is Peer => peer?.takesFanOut === true) ? peers : undefined;
  }

  /** Dials the next members without a session. Each node begins after itself on the ring, so that two seldom dial each other. */
  openSessions(now: number): void {
    const { table } = this.membership;
    const first = table.positionAfter(this.context.options.id);
    const ring = [...table.live.slice(first), ...table.live.slice(0, first)];
    const missing = ring.filter(({ id, state }) => state === 'up' && !isObserverId(id) && !this.connectedPeer(id, now));
    for (const { id } of missing.slice(0, MAX_DIALS)) this.dial(id, now);
  }

  dial(id: NodeId, now: number): void {
    // A swamped node's handshakes would time out, and prolong the shortage.
    if (this.context.pressure.level(now) >= PressureLevel.swamped) return;
    const member = this.membership.table.get(id);
    if (member?.state === 'up') this.dialer.dial(now, member.endpoint, id);
  }

  /** Undefined unless the member has kept its end of the session too. One that has taken this node for down has not. */
  private connectedPeer(id: NodeId, now: number): Peer | undefined {
    const peer = this.peers.get(id);
    if (peer === undefined || peer.isLink) return peer;
    const isKept = now < peer.keptUntil || peer.isSessionCertain(now);
    return isKept && peer.lastReceivedAt > this.membership.self.refutedAt ? peer : undefined;
  }
}

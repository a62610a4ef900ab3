import type { Endpoint } from '../base/endpoint.js';
import type { Member } from '../base/member.js';
import type { NodeId } from '../base/node-id.js';
import type { EngineContext } from '../context/engine-context.js';
import type { Handshakes } from '../crypto/handshake/handshakes.js';
import { RING_RATIO } from '../peers/heartbeat-schedule.js';
import { type Heartbeats, isFresh } from '../peers/heartbeats.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peer } from '../peers/peer.js';
import { detectionMs, FailureDetector, type ProbeHost, type Verdict } from './failure-detector.js';
import { IndirectProbes } from './indirect-probes.js';
import type { LocalHealth } from './local-health.js';
import type { Membership } from './membership.js';

export interface LivenessListener {
  /** The peer does not answer us. */
  peerLost(peer: Peer, now: number): void;
  /** The member should be avoided as a feed. */
  memberUnreachable(id: NodeId, now: number): void;
  /** The member may be a feed again. */
  memberReachable(id: NodeId, now: number): void;
  /** Another node reports the result of an indirect probe. */
  memberProbed(id: NodeId, isReached: boolean): void;
}

/** Connects heartbeats, the failure detector and indirect probes to the membership. */
export class Liveness {
  readonly probes: IndirectProbes;
  private readonly detector: FailureDetector;

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly membership: Membership,
    private readonly health: LocalHealth,
    private readonly handshakes: Handshakes,
    private readonly heartbeats: Heartbeats,
    private readonly listener: LivenessListener,
  ) {
    const { table } = membership;
    const host: ProbeHost = {
      othersThan: id => table.live.length - (table.isLive(id) ? 1 : 0),
      isSuspected: id => table.get(id)?.state === 'suspect',
      requestIndirectProbe: (helper, id) => this.probes.request(helper, id),
      dial: (id, now) => this.dial(id, now),
      seekOthers: now => this.seekOthers(now),
      isAnswering: (id, since) => this.isAnswering(id, since),
      judged: (id, verdict, now) => this.judged(id, verdict, now),
      isUnconfirmed: id => membership.isUnconfirmed(id),
      ping: (peer, now) => heartbeats.ping(peer, now),
      probeAnswered: (helper, id, isReached, now) => {
        this.detector.probeAnswered(helper, id, isReached, now);
        listener.memberProbed(id, isReached);
      },
    };
    this.detector = new FailureDetector(context, peers, health, host);
    this.probes = new IndirectProbes(context, peers, health, host);
  }

  /** Called repeatedly while a link or a dialled feed has not answered since `since`. */
  silent(id: NodeId, since: number, now: number): void {
    const timeoutMs = this.health.extraTimeout * detectionMs(this.context.options.heartbeat);
    if (now - since < timeoutMs || now < this.context.pressure.deadline('silence', id, since, now)) return;
    if (this.membership.isSettled(id)) return;
    if (this.peers.get(id) === undefined && this.isAnswering(id, since)) return;
    this.detector.startProbe(id, since, now);
  }

  /**
   * Pings a new suspect and its ring neighbours, if they are links. The suspect may have been their only monitor, so
   * this uncovers correlated failures. Recently heard neighbours are skipped, to bound the cost of repeated suspicions.
   */
  suspected(member: Member, now: number): void {
    const { table } = this.membership;
    // The member's monitors may have failed too. Its new ring neighbours probe it, to confirm the suspicion sooner.
    if (table.isBeside(this.context.options.id, member)) this.probeUnlinked(member.id, now);
    const latelyMs = RING_RATIO * this.context.options.heartbeat.intervalMs;
    for (const { id } of table.withNeighbours(member)) {
      const peer = this.peers.get(id);
      if (!peer?.isLink || !peer.heartbeat.isAnswered) continue;
      if (id === member.id || now - peer.lastReceivedAt > latelyMs) this.heartbeats.ping(peer, now);
    }
    // In a mass failure any link may have failed together with its monitors, so ping all quiet links.
    if (this.membership.suspicions.size > this.peers.links.length)
      this.heartbeats.pingLinks(now, link => !isFresh(link, this.context.options.heartbeat, Infinity, now));
  }

  /** Cancels the member's probe, whose evidence predates the refutation. `wasUp` is its earlier state here. */
  refuted(id: NodeId, wasUp: boolean, now: number): void {
    this.detector.cancelProbe(id);
    if (!wasUp) this.listener.memberReachable(id, now);
  }

  peerConnected(peer: Peer, now: number): void {
    this.detector.cancelProbe(peer.id);
    this.detector.peerConnected(peer, now);
    this.probes.reached(peer.id);
  }

  get metrics(): Record<string, number> {
    return { inquiries: this.detector.size, favours: this.probes.size };
  }

  /** Probes a member by a handshake. An unused session is dropped first, because its silence would prove nothing. */
  private probeUnlinked(id: NodeId, now: number): void {
    const peer = this.peers.get(id);
    if (peer !== undefined) {
      const isUnused = now - peer.lastReceivedAt > detectionMs(this.context.options.heartbeat);
      if (peer.isLink || peer.isProbed || !isUnused) return;
      this.listener.peerLost(peer, now);
    }
    this.silent(id, now, now);
  }

  /** Pings all links and dials random members, to find responsive helpers. */
  private seekOthers(now: number): void {
    this.heartbeats.pingLinks(now);
    this.membership.isolation.linksSilent(now);
  }

  private endpointOf(id: NodeId): Endpoint | undefined {
    return this.peers.get(id)?.endpoint ?? this.membership.table.get(id)?.endpoint;
  }

  /** Starts a handshake. Returns false if the member's address is unknown. */
  private dial(id: NodeId, now: number): boolean {
    const endpoint = this.endpointOf(id);
    if (endpoint === undefined) return false;
    this.handshakes.dial(now, endpoint, id);
    return true;
  }

  private isAnswering(id: NodeId, since: number): boolean {
    const endpoint = this.endpointOf(id);
    return endpoint !== undefined && this.handshakes.initiator.isAnsweredSince(endpoint, since, id);
  }

  private judged(id: NodeId, verdict: Verdict, now: number): void {
    const peer = this.peers.get(id);
    if (verdict === 'suspect' && this.membership.table.isLive(id)) this.membership.suspect(id, now);
    // The member may be alive: replace the link, and leave the monitoring to other nodes.
    else if (peer !== undefined) this.listener.peerLost(peer, now);
    if (verdict !== 'local_fault') this.listener.memberUnreachable(id, now);
  }
}

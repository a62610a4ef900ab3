import { type Endpoint, sameEndpoint } from './base/endpoint.js';
import type { Member } from './base/member.js';
import type { NodeId } from './base/node-id.js';
import { Dissemination } from './broadcast/dissemination.js';
import type { EngineContext } from './context/engine-context.js';
import { usesBridges } from './context/engine-options.js';
import { SessionTable } from './crypto/session-table.js';
import type { Session } from './crypto/session.js';
import { Poller } from './flow/poller.js';
import { ProgressReporter } from './flow/progress-reporter.js';
import { FrameDispatch } from './frame-dispatch.js';
import { Liveness, type LivenessListener } from './membership/liveness.js';
import { LocalHealth } from './membership/local-health.js';
import { Membership, type MembershipListener } from './membership/membership.js';
import { Seeds } from './membership/seeds.js';
import { Feeds, type FeedsListener } from './overlay/feeds.js';
import { Readiness, type ReadinessListener } from './overlay/readiness.js';
import { ConnectionSetup, type ConnectionSetupListener } from './peers/connection-setup.js';
import { type HeartbeatListener, Heartbeats } from './peers/heartbeats.js';
import { PeerTable, type PeerTableListener } from './peers/peer-table.js';
import type { Peer } from './peers/peer.js';
import { ReceiverReports } from './peers/receiver-reports.js';
import { Transmits } from './peers/transmits.js';
import { Reconciliation } from './reconciliation/reconciliation.js';
import { Unicast } from './unicast/unicast.js';
import { Capability, type HelloPayload, reachableAt } from './wire/hello-payload.js';

/**
 * Builds the engine's components and connects their layers. A component calls those below it directly. It reaches those
 * above it only through its listener interface, and this class implements them all. Every call is synchronous.
 */
export class Coordinator
  implements
    PeerTableListener,
    ConnectionSetupListener,
    HeartbeatListener,
    MembershipListener,
    LivenessListener,
    FeedsListener,
    ReadinessListener
{
  readonly sessions: SessionTable;
  readonly peers: PeerTable;
  readonly connectionSetup: ConnectionSetup;
  readonly transmits: Transmits;
  readonly heartbeats: Heartbeats;
  readonly reports: ReceiverReports;
  readonly membership: Membership;
  readonly seeds: Seeds;
  readonly liveness: Liveness;
  readonly readiness: Readiness;
  readonly feeds: Feeds;
  readonly dissemination: Dissemination;
  readonly reconciliation: Reconciliation;
  readonly flow: ProgressReporter;
  readonly poller: Poller;
  readonly unicast: Unicast;
  readonly frames: FrameDispatch;

  /** @param clock holds the time of the input being processed, monotonic ms. */
  constructor(
    private readonly context: EngineContext,
    private readonly clock: { readonly now: number },
  ) {
    const incarnation = context.options.wallClock();
    this.sessions = new SessionTable(context.options.random);
    const peers = (this.peers = new PeerTable(context, this.sessions, this));
    this.connectionSetup = new ConnectionSetup(context, this.sessions, this);
    const { handshakes } = this.connectionSetup;
    this.transmits = new Transmits(context, peers, handshakes);
    this.heartbeats = new Heartbeats(context, peers, this);
    this.reports = new ReceiverReports(context, peers);

    const health = new LocalHealth();
    this.membership = new Membership(context, peers, health, this, incarnation);
    const members = this.membership.table;
    this.seeds = new Seeds(context, peers, members, handshakes);
    this.liveness = new Liveness(context, peers, this.membership, health, handshakes, this.heartbeats, this);

    this.readiness = new Readiness(context, peers, this.seeds, this);
    this.feeds = new Feeds(context, peers, members, handshakes, this.heartbeats, this.liveness, this);

    this.dissemination = new Dissemination(context, peers, members, incarnation, clock.now);
    const { streams } = this.dissemination;
    this.reconciliation = new Reconciliation(context, peers, members, streams, this.dissemination);
    this.flow = new ProgressReporter(context, peers, members, this.dissemination.streams, this.dissemination.tree);
    this.poller = new Poller(context, peers, this.dissemination, this.flow, clock.now);
    this.unicast = new Unicast(context, peers, members, handshakes, this.liveness.probes, this.transmits);
    this.frames = new FrameDispatch(context, this);
  }

  // Shared by several listeners

  handshakeNeeded({ endpoint, id }: Peer | Member, now: number): void {
    this.connectionSetup.handshakes.dial(now, endpoint, id);
  }

  linkChanged(peer: Peer, now: number): void {
    const { roles } = peer;
    this.peers.refreshLink(peer);
    this.membership.linksChanged(now);
    if (this.peers.carriesBroadcasts(peer)) {
      this.dissemination.linkChanged(peer, now);
      this.reconciliation.linkChanged(peer, now);
      if (roles.isReady && (roles.isFeedActive || roles.isSubscriber)) this.dissemination.joined(now);
    }
    this.feeds.peersChanged(now);
    this.readiness.update(now);
  }

  peerLost(peer: Peer, now: number): void {
    this.peers.remove(peer);
    this.linkChanged(peer, now);
    if (this.peers.size === 0) this.seeds.rejoin(now);
  }

  // PeerTableListener

  serviceDue(peer: Peer, now: number): void {
    this.heartbeats.service(peer, now);
  }

  linkAdded(): void {
    this.dissemination.linkAdded(this.clock.now);
  }

  // ConnectionSetupListener

  get hello(): HelloPayload {
    const { zone, incarnation } = this.membership.ownRecord;
    return {
      zone,
      incarnation,
      advertised: this.context.options.advertised,
      capabilities:
        Capability.unicast |
        Capability.fragments |
        Capability.relay |
        (this.context.options.isObserver
          ? Capability.observer
          : Capability.positions | Capability.batches | Capability.flow | Capability.markers) |
        (usesBridges(this.context.options.strategy) ? Capability.bridges : 0),
    };
  }

  isMember(endpoint: Endpoint): boolean {
    return this.membership.table.hasEndpoint(endpoint);
  }

  isPeer(id: NodeId): boolean {
    return this.peers.isResponsive(id, this.clock.now);
  }

  isVouchedFor(id: NodeId, endpoint: Endpoint): boolean {
    return this.seeds.has(endpoint) || this.membership.knows(id);
  }

  strangerAnswered(id: NodeId, endpoint: Endpoint): void {
    this.unicast.failReplaced(id, endpoint);
  }

  sessionEstablished(session: Session, endpoint: Endpoint, hello: HelloPayload, now: number): void {
    const former = this.peers.get(session.remoteId)?.endpoint;
    const peer = this.peers.attach(session, endpoint, hello.zone, now);
    const reachable = reachableAt(hello, endpoint);
    this.peers.setCapabilities(peer, hello.capabilities);
    peer.address.setAdvertised(reachable === hello.advertised);
    this.liveness.peerConnected(peer, now);
    this.membership.peerConnected(peer, hello.incarnation, reachable, now);
    if (session.role === 'initiator') {
      this.seeds.answered(endpoint, peer.id, now);
    } else if (former !== undefined && !sameEndpoint(former, peer.endpoint)) {
      // The handshake from the new address came before path validation, which would have reported the move.
      this.membership.moved(peer);
    } else if (former === undefined && peer.address.mayHaveMoved) {
      this.connectionSetup.handshakes.dial(now, peer.address.listedAt!);
    }
    // From the initiator, this packet also confirms the session.
    this.heartbeats.ping(peer, now);
    this.unicast.peerConnected(peer);
    if (peer.isObserver) this.feeds.observerFound(peer.id, now);
    this.feeds.reached(peer.id, now);
    this.feeds.peersChanged(now);
  }

  peerAnswered(id: NodeId, endpoint: Endpoint, now: number): void {
    this.seeds.answered(endpoint, id, now);
    this.readiness.update(now);
  }

  selfDialled(endpoint: Endpoint, now: number): void {
    this.seeds.markSelf(endpoint, now);
  }

  dialFailed(expected: NodeId, now: number): void {
    this.feeds.dialFailed(expected, now);
  }

  addressProbed(endpoint: Endpoint, id: NodeId | undefined): void {
    for (const peer of this.peers.knownAt(endpoint, id)) this.membership.moved(peer);
  }

  // HeartbeatListener

  get isReady(): boolean {
    return this.readiness.isReady;
  }

  heartbeatSent(peer: Peer, now: number): void {
    if (!this.peers.carriesBroadcasts(peer)) return;
    this.dissemination.streamStarts.heartbeatSent(peer, now);
    this.reconciliation.heartbeatSent(peer, now);
  }

  heartbeatAnswered(peer: Peer, sentAt: number): void {
    this.dissemination.streamStarts.heartbeatAnswered(peer, sentAt);
  }

  roundTripMeasured(peer: Peer, now: number): void {
    this.feeds.measured(peer, now);
  }

  linkSilent(peer: Peer, since: number, now: number): void {
    this.liveness.silent(peer.id, since, now);
  }

  feedRefused(peer: Peer, now: number): void {
    this.feeds.refused(peer, now);
  }

  peerReadinessChanged(now: number): void {
    this.readiness.update(now);
  }

  // MembershipListener

  membersChanged(now: number): void {
    this.feeds.membersChanged(now);
  }

  memberSuspected(member: Member, now: number): void {
    this.liveness.suspected(member, now);
  }

  memberRefuted(id: NodeId, wasUp: boolean, now: number): void {
    this.liveness.refuted(id, wasUp, now);
  }

  addressVacated(endpoint: Endpoint, now: number): void {
    this.seeds.vacated(endpoint, now);
  }

  // LivenessListener

  memberUnreachable(id: NodeId, now: number): void {
    this.feeds.avoid(id, now);
  }

  memberReachable(id: NodeId, now: number): void {
    this.feeds.reached(id, now);
  }

  memberProbed(id: NodeId, isReached: boolean): void {
    this.unicast.probedIndirectly(id, isReached, this.clock.now);
  }

  // ReadinessListener

  readinessChanged(now: number): void {
    this.context.events.push({ type: this.isReady ? 'ready' : 'unready' });
    if (!this.isReady) return;
    this.dissemination.joined(now);
    this.reconciliation.joined(now);
    // Links that are not ready may be waiting for this node.
    for (const link of this.peers.links) if (!link.roles.isReady) this.heartbeats.ping(link, now);
  }
}

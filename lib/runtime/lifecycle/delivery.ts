import { type MemberEvent, type NodeId, type PathState, UNICAST_EXTRA_BYTES } from '../../engine/index.js';
import { Kind } from '../messaging/messages.js';
import { Addresser } from '../events/addresser.js';
import { EmitSender } from '../events/emit-sender.js';
import { EmitWaits, type JoinWait } from '../events/emit-waits.js';
import { Emitter } from '../events/emitter.js';
import { OwnBacklog } from '../events/own-backlog.js';
import { UnheardEvents } from '../events/unheard-events.js';
import { IncomingMessages } from '../events/incoming-messages.js';
import { GossipSender } from '../delivery/gossip/gossip-sender.js';
import { GroupEmitter } from '../groups/group-emitter.js';
import { GroupReceiver } from '../groups/member/group-receiver.js';
import { ANSWER_KINDS, GroupSender } from '../groups/owner/group-sender.js';
import { KnownGroups } from '../groups/base/known-groups.js';
import { type LossListener, LostEvents } from '../groups/base/lost-events.js';
import { Heir } from '../groups/heir.js';
import { Witness } from '../groups/witness.js';
import { ServiceEmitter } from '../groups/services/service-emitter.js';
import { Pacer } from '../delivery/pacing/pacer.js';
import type { DeliveryParts } from '../delivery/messages/delivery-parts.js';
import { DirectReceiver } from '../delivery/receiving/direct-receiver.js';
import { DirectSender } from '../delivery/direct/direct-sender.js';
import { ReplicaOutcomes } from '../groups/services/replica-outcomes.js';
import { ServiceOrder } from '../groups/services/service-order.js';
import { ServiceSender } from '../groups/services/service-sender.js';
import { ServiceReceiver } from '../delivery/receiving/service-receiver.js';
import { FailedEmitters } from '../delivery/receiving/failed-emitters.js';
import { FarewellFetcher } from '../delivery/receiving/farewell-fetcher.js';
import { FarewellKeeper } from '../delivery/receiving/farewell-keeper.js';
import { Notices } from '../delivery/messages/notices.js';
import type { WaitingDelivery } from '../monitoring/statistics/delivery-table.js';

/** Connects the parts that deliver events on a running node, and tells them of changes of members and of this node. */
export class Delivery {
  readonly sender: DirectSender;
  readonly receiver: DirectReceiver;
  readonly gossip: GossipSender;
  readonly groups: GroupEmitter;
  readonly groupReceiver: GroupReceiver;
  readonly services: ServiceEmitter;
  readonly emitter: Emitter;
  readonly ownBacklog: OwnBacklog;
  readonly unheard: UnheardEvents;
  readonly incoming: IncomingMessages;
  readonly groupSender: GroupSender;
  readonly heir: Heir;
  readonly farewells: FarewellFetcher;
  private readonly serviceReceiver: ServiceReceiver;
  private readonly outcomes: ReplicaOutcomes;
  private readonly order: ServiceOrder;
  private readonly lost: LostEvents;
  private readonly witness: Witness;
  private readonly pacer: Pacer;
  private readonly notices: Notices;
  private readonly failedEmitters: FailedEmitters;

  /** A part that needs a later one gets a callback, which no constructor may call. */
  constructor(
    private readonly parts: DeliveryParts & LossListener,
    joinWait: JoinWait,
  ) {
    const { settings, messenger } = parts;
    const maxBytes = settings.maxMessageBytes + UNICAST_EXTRA_BYTES;
    this.notices = new Notices(messenger.self.id, parts.queue, maxBytes, (carrier, kind, id, body) =>
      this.incoming.receive({ from: carrier.origin.id, kind, id, body }, carrier, true),
    );
    const isHandling = (): boolean =>
      this.groupReceiver.countRunning() + this.serviceReceiver.running > 0 ||
      parts.handlerLoad(sender.self)?.utilization === 1;
    const pacer = new Pacer(parts.scheduler, parts.backpressure, isHandling);
    const dropRoutes = (): void => this.emitter.addresser.dropRoutes();
    const isHeld: DirectSender['isHeld'] = (entry, to) => this.order.holdsPlainEvent(entry, to);
    const sender: DirectSender = new DirectSender(parts, this.notices, pacer, isHeld, dropRoutes);
    this.pacer = pacer;
    this.sender = sender;
    this.gossip = new GossipSender(parts, sender, this.notices, pacer);
    this.lost = new LostEvents(parts);
    this.witness = new Witness(parts, this.lost, (from, record) =>
      this.groupSender.closing.awaitedAdopters.receive(from, record),
    );
    this.heir = new Heir(parts);
    this.groupReceiver = new GroupReceiver(parts, () => this.groupSender);
    const known = new KnownGroups(dropRoutes);
    this.groupSender = new GroupSender(parts, pacer, this.lost, this.groupReceiver, known, {
      expectsEarlierEvents: member => this.groups.isLearning(member) || this.services.isAboutToSend(member),
      holdsGroupEvent: (event, member, now) => this.order.holdsGroupEvent(event, member, now),
      pendingSent: now => this.order.pendingSent(now),
      dropForAbsentService: sparedBytes => this.services.dropForAbsentService(sparedBytes),
      holdJob: (event, now) => joinWait.holdJob(event, now),
    });
    this.groups = new GroupEmitter(parts, known, sender, this.groupSender, this.lost, (id, since) =>
      this.services.catchUp(id, since),
    );
    this.serviceReceiver = new ServiceReceiver(parts, (from): number | undefined =>
      from === sender.self ? replicas.deliveredToSelf : this.receiver.deliveredFrom(from),
    );
    const { budget, room, dispatcher } = this.groupSender.events;
    this.outcomes = new ReplicaOutcomes(parts, pacer, budget, room, this.serviceReceiver);
    const replicas = new ServiceSender(parts, sender, pacer, this.outcomes, this.serviceReceiver);
    this.order = new ServiceOrder(parts, dispatcher, replicas);
    this.services = new ServiceEmitter(parts, this.groups, this.groupSender, replicas, this.lost);
    this.ownBacklog = new OwnBacklog(parts, pacer, replicas);
    this.unheard = new UnheardEvents(parts, this.groups);
    this.emitter = new Emitter(
      new Addresser(parts, sender.audiences, this.groups, room),
      new EmitSender(parts, sender, this.gossip, this.groups, this.ownBacklog, this.unheard),
      new EmitWaits(parts, pacer, sender, this.gossip, this.ownBacklog, joinWait),
    );
    this.receiver = new DirectReceiver(parts, this.notices, this.serviceReceiver);
    this.failedEmitters = new FailedEmitters(parts, this.receiver, sender.audiences);
    this.farewells = new FarewellFetcher(parts, this.receiver, new FarewellKeeper(parts));
    const { notices, receiver, failedEmitters, farewells, order } = this;
    this.incoming = new IncomingMessages(parts, notices, sender, receiver, failedEmitters, farewells, order);
    messenger.on(ANSWER_KINDS, message => {
      this.groupSender.receive(message);
      if (message.kind === Kind.groupRefused) this.services.wake();
    });
    this.ownGroupsChanged();
  }

  get metrics(): Record<string, number> {
    const { groupSender, groupReceiver, lost } = this;
    const gauges = { groupEventsPending: this.pending, groupEventsInBackoff: groupSender.events.pauses.size };
    const metrics = { ...groupSender.events.counters, ...groupReceiver.counters, ...lost.counters, ...gauges };
    metrics.groupEventsSent += this.outcomes.total;
    metrics.groupEventsReceived += this.serviceReceiver.received;
    return metrics;
  }

  /** The number of this node's unfinished events for groups and services. */
  get pending(): number {
    return this.groupSender.events.size + this.services.pending;
  }

  /** Walks the unfinished events, so do not call it for each event. */
  listWaiting(now: number): WaitingDelivery[] {
    return [...this.groupSender.listWaiting(now), ...this.services.listWaiting(now)];
  }

  /** What a closing node still waits for: its events, the outcomes that it sent, and profiles that may name groups. */
  countUnconfirmed(now: number): number {
    const { queue, engine } = this.parts;
    const direct = this.sender.countAwaited(now) + this.sender.farewell.unackedKeepers;
    const gossiped = queue.length + engine.ownMessages.unconfirmed;
    const forGroups = this.pending + this.groupSender.events.deadLetters.size;
    const outcomes = this.groupReceiver.unackedOwners + this.serviceReceiver.unackedEmitters;
    const lacksProfiles = this.groups.fetchMissingGroups(now);
    return direct + gossiped + forGroups + outcomes + Number(lacksProfiles);
  }

  /** Call before a request to the member, so that it does not overtake earlier events. */
  sendBeforeRequest(to: NodeId): void {
    this.sender.sendBeforeRequest(to);
    this.groupSender.sendBeforeRequest(to);
    this.order.sendBeforeRequest(to);
  }

  ownGroupsChanged(): void {
    this.groupReceiver.joinedAt = this.parts.scheduler.now();
    this.updateGroups(this.sender.self);
  }

  beginDrain(): void {
    this.updateGroups(this.sender.self);
    this.groupReceiver.beginDrain();
  }

  /** For a node that may live on: passes on only the events that another member can answer for. */
  offerEvents(): void {
    this.failedEmitters.joinTimes.stopWaiting();
    this.groups.beginClose();
    this.groupSender.closing.begin(this.parts.scheduler.now());
  }

  /** For a node that is about to leave: has members confirm its events, and no longer awaits their outcomes. */
  releaseEvents(): void {
    this.outcomes.checkNow();
    this.offerEvents();
  }

  /** Counts and logs the events for groups and services that no member has confirmed. */
  giveUpEvents(): void {
    this.services.stop();
    this.groupSender.stop();
    this.lost.reportPending();
  }

  stop(): void {
    this.pacer.releaseAll(this.parts.scheduler.now());
    this.groups.stop();
    this.witness.stop();
    this.giveUpEvents();
  }

  ready(readyAt: number): void {
    this.parts.interest.announce(readyAt);
    this.groups.profilesAtJoin.ready(this.parts.scheduler.now());
  }

  memberChanged(event: MemberEvent): void {
    this.sender.memberChanged(event, this.parts.scheduler.now());
    this.failedEmitters.memberChanged(event, this.parts.scheduler.now());
    this.farewells.memberChanged(event, this.parts.scheduler.now());
    this.updateGroups(event.member.id);
    if (event.type === 'down') this.groupSender.memberDown(event.member.id);
  }

  profileChanged(id: NodeId): void {
    this.sender.profileChanged(id, this.parts.scheduler.now());
    this.failedEmitters.sendPositions(id);
    this.updateGroups(id);
  }

  pathChanged(id: NodeId, state: PathState): void {
    this.sender.pathChanged(id, state, this.parts.scheduler.now());
    if (state === 'responsive') this.updateGroups(id);
    if (state !== 'cut') return;
    this.groups.learnAge(id);
    this.groupSender.withdrawFrom(id);
  }

  /** The stream to the member was discarded. */
  abandoned(id: NodeId): void {
    this.sender.pathChanged(id, undefined, this.parts.scheduler.now());
    if (this.parts.engine.member(id)?.state === 'up') this.failedEmitters.sendPositions(id);
    this.groupReceiver.abandoned(id);
    this.groupSender.abandoned(id);
    this.witness.abandoned(id);
    this.serviceReceiver.abandoned(id);
    this.outcomes.abandoned(id);
    this.services.wake();
    this.groups.learnAge(id);
  }

  /** Must be called after the router was invalidated for a member's profile, or this node's. */
  private updateGroups(id: NodeId): void {
    this.emitter.addresser.requestPatterns.reset();
    this.groups.reviewMember(id);
    this.services.reviewMember(id);
    this.groupSender.wake();
  }
}

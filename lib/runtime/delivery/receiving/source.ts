import type { BroadcastEvent, NodeId } from '../../../engine/index.js';
import { loggedServiceOf, type Position, type Topic } from '../log/topic.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import { type EventsMessage, Flag } from '../messages/direct-messages.js';
import { LATE_MS } from '../messages/late-budget.js';
import type { Notices } from '../messages/notices.js';
import {
  type Farewell,
  type Fence,
  type Greeting,
  settledIdOf,
  type Summary,
  unicastPositions,
} from '../messages/positions-messages.js';
import { ForeignRepairs } from './foreign-repairs.js';
import { HeldRequests } from './held-requests.js';
import { type Arrival, Inbox, type InboxParts, type InboxState } from './inbox.js';
import { LateWatch } from './late-watch.js';
import { ProgressReports, type ReportsParts } from './progress-reports.js';
import type { ServiceReceiver } from './service-receiver.js';
import { TICK_MS } from './ticks.js';

/** A listener that expects events asks for them after the first time, and then at the second interval. */
const ASK_TICKS = 250 / TICK_MS;
const ASK_AGAIN_TICKS = 2_000 / TICK_MS;

/** It raises `missed` after this long without progress: while the emitter is alive, and once it seems to have failed. */
const LATE_TICKS = LATE_MS / TICK_MS;
const FAILED_TICKS = 3_000 / TICK_MS;

/** A source waits longer for events that the emitter may be holding back, because a cut-off emitter may return with them. */
const OPEN_TICKS = 25_000 / TICK_MS;

export type SourceParts = Pick<DeliveryParts, 'directory' | 'interest' | 'leftBehind'> & InboxParts & ReportsParts;

export interface SourceHost {
  readonly parts: SourceParts;
  readonly notices: Notices;
  readonly service: ServiceReceiver;
  /** Starts and stops the calls of `tick()`. */
  watch(source: Source): void;
  unwatch(source: Source): void;
  limitHeldBytes(): void;
}

/** A greeting is answered once the gossip before it has arrived, which decides where this node's events begin. */
interface OpenGreeting extends Pick<Greeting, 'knownEpoch' | 'after'> {
  /** The emitter's clock less this node's, ms. */
  readonly clockOffset: number;
}

/**
 * What a source waits for: one of the inbox's states, or one of these two.
 *
 * - `awaitingRepair` replaces `awaitingDirect` if the events are known from another listener's summary, so that the emitter
 *   counts as failed.
 * - `greeted` replaces `complete` while a greeting is unanswered.
 *
 * The state follows from the inbox's sequences. A gap opens in `Inbox.expect()`, closes in `addBatch()`, and is given up in
 * `giveUp()`.
 */
type SourceState = InboxState | 'awaitingRepair' | 'greeted';

/**
 * One lane of one emitter, as a listener sees it. Decides what enters the inbox, and when to give up what does not
 * come. See "The states of a source" in docs/internals/architecture.md.
 */
export class Source {
  readonly inbox: Inbox;
  readonly reports: ProgressReports;
  /** That of this node's present interest in the lane. Undefined while it does not listen. */
  epoch: number | undefined;
  private readonly requests = new HeldRequests();
  /** Undefined until the emitter's first warning. */
  private lateWatch: LateWatch | undefined;
  private readonly foreignRepairs: ForeignRepairs;
  private greeting: OpenGreeting | undefined;
  /** The epoch of the profile that the emitter was last sent because it used an older one. */
  private sentEpoch = -1;
  /** The last sequence that this node expects, and that the emitter's farewell does not repeat. */
  private beforeFarewell = 0;
  /** What the inbox expected after the last summary. While it expects no more than that, the emitter counts as failed. */
  private expectedBySummary = -1;
  /** How long the inbox has waited without a delivery, and its count of deliveries at the last tick. */
  private stalledTicks = 0;
  private deliveriesAtTick = 0;

  constructor(
    id: NodeId,
    lane: string,
    private readonly host: SourceHost,
  ) {
    this.inbox = new Inbox(id, lane, host.parts, host.service);
    this.epoch = host.parts.interest.of(lane)?.epoch;
    this.foreignRepairs = new ForeignRepairs(this.inbox);
    this.reports = new ProgressReports(this.inbox, host.parts, host.notices, () => host.watch(this));
  }

  /** Whether a request of the emitter would overtake its earlier events, and may still wait for them. */
  get holdsRequests(): boolean {
    return this.inbox.hasAnnouncedEvents && !this.requests.hasExpired;
  }

  holdRequest(serve: () => void): void {
    this.requests.add(serve);
    this.update();
  }

  /** The direct events up to the sequence are meant for this node. */
  expect(sequence: number): void {
    this.inbox.expect(sequence);
    this.update();
  }

  receiveGossiped(event: BroadcastEvent): void {
    this.inbox.addGossiped(event);
    this.update();
  }

  /** Takes a batch or a poll. Requires that this node listens to the lane. */
  receiveEvents(message: EventsMessage, arrival: Arrival, isByNotice: boolean, now: number): void {
    const { inbox, reports } = this;
    const epoch = this.epoch!;
    const { flags, previous, last, count } = message;
    const isPoll = count === 0;
    this.lateWatch?.recordMessage();
    inbox.isEmitterIdle = isPoll && !(flags & Flag.more);
    reports.isByNotice = isByNotice;
    if (flags & Flag.behind) this.host.parts.leftBehind.leftBehind(inbox.id);
    if (message.epoch < epoch) {
      // Events for this node's new patterns may be missing. The emitter starts over once it has the profile.
      this.awaitRetransmission(message);
      if (this.sentEpoch < epoch) this.host.parts.directory.sendOwnProfile(inbox.id);
      this.sentEpoch = epoch;
    } else if (previous > inbox.received && !(flags & Flag.first)) {
      // An earlier message is missing.
      this.awaitRetransmission(message);
      reports.requestRetransmission(isPoll);
    } else {
      inbox.isOpen = (flags & Flag.more) !== 0;
      if (last > inbox.received || isPoll) inbox.addBatch(message, arrival, now);
      if (isPoll) reports.watchHandlers();
      if (flags & Flag.report) reports.answer();
    }
    this.update();
  }

  /** A warning that calls no event overdue is a forewarning. */
  receiveWarning({ previous, last }: EventsMessage): void {
    this.lateWatch?.recordMessage();
    if (previous > 0) return this.inbox.reportOverdue(previous, last);
    this.watchLate().forewarn(last);
    this.update();
  }

  /** Takes events that a closing emitter repeats for all members. */
  receiveRepeated(message: EventsMessage, arrival: Arrival, now: number): void {
    const { inbox } = this;
    this.lateWatch?.recordMessage();
    inbox.isEmitterIdle = message.count === 0 && !(message.flags & Flag.more);
    const followsGossip = message.after >= (inbox.firstGossiped?.sequence ?? Infinity);
    if (message.last <= inbox.received || !this.wants(message.topic, now - message.ageMs, followsGossip)) return;
    inbox.addBatch({ ...message, previous: this.beforeFarewell }, arrival, now);
    this.update();
  }

  /** Takes events from another listener, if they are expected and continue what this node has. */
  receiveRepair(message: EventsMessage, from: NodeId, now: number): void {
    const { inbox } = this;
    if (message.previous > inbox.received || message.last <= inbox.received || message.last > inbox.expected) return;
    const isForeign = loggedServiceOf(from, this.host.parts.directory) !== this.ownService;
    if (isForeign && !this.foreignRepairs.admit()) return;
    const { deliveries } = inbox;
    inbox.addBatch(message, { hops: 2, receivedFrom: from }, now);
    // Nobody warns of a slow repair, so its progress does not extend the wait.
    this.deliveriesAtTick += inbox.deliveries - deliveries;
    this.update();
  }

  receiveGreeting({ positions, knownEpoch, sentAt, after }: Greeting, isByNotice: boolean, now: number): void {
    this.beginWait(this.readPositions(positions, false));
    // A repeated greeting is answered at once.
    this.greeting = { knownEpoch, clockOffset: sentAt - now, after: this.greeting === undefined ? after : 0 };
    this.reports.isByNotice = isByNotice;
    this.inbox.isOpen ||= isByNotice;
    this.update();
  }

  receiveFence({ positions, offset, late, overdue = positions, nextOverdue }: Fence): void {
    const { inbox } = this;
    const followsGossip = inbox.firstGossiped !== undefined && this.host.parts.isOrdered(inbox.lane);
    const expected = this.readPositions(nextOverdue ?? positions, followsGossip);
    if (late === undefined || late === 'forewarning') {
      this.beginWait(expected);
      inbox.setFence(offset, expected);
      if (late === 'forewarning') this.watchLate().forewarn(expected);
    } else {
      // Expecting overdue events would make this node ask for them, over a link that is full already.
      this.watchLate().receiveGossiped(this.readPositions(overdue, followsGossip), expected, late);
    }
    this.update();
  }

  receiveFarewell({ positions, settled }: Farewell): void {
    const lastWanted = this.readPositions(positions, false);
    const hasConfirmedAll = settled.includes(settledIdOf(this.host.parts.messenger.self.id, this.epoch!));
    // The emitter holds nothing back that it does not name or repeat.
    this.inbox.isOpen = false;
    this.inbox.hasFarewell = true;
    this.beforeFarewell = hasConfirmedAll ? 0 : lastWanted;
    this.beginWait(this.beforeFarewell);
    this.update();
  }

  receiveSummary({ origin, lane, positions }: Summary, from: NodeId, now: number): void {
    const { inbox } = this;
    const expected = this.readPositions(positions, false);
    this.beginWait(expected);
    if (from !== origin && expected > inbox.received) {
      this.expectedBySummary = inbox.expected;
      const request = { type: 'repairRequest', origin, lane, positions: [], received: inbox.received } as const;
      unicastPositions(this.host.parts.messenger, from, request, now);
    }
    this.update();
  }

  tick(): void {
    const { inbox, reports, requests } = this;
    inbox.tick();
    if (inbox.hasAnnouncedEvents) requests.tick();
    else requests.resetWait();
    const isStalled = this.state !== 'complete' && inbox.deliveries === this.deliveriesAtTick;
    this.stalledTicks = isStalled ? this.stalledTicks + 1 : 0;
    this.deliveriesAtTick = inbox.deliveries;
    reports.countTick();
    this.lateWatch?.tick();
    const isLive = this.host.parts.messenger.isLive(inbox.id);
    if (this.stalledTicks >= this.maxStalledTicks(isLive)) {
      inbox.giveUp(isLive ? 'delayed' : 'lost');
      this.stalledTicks = 0;
    }
    if (!isLive) {
      reports.stopWatchingHandlers();
      this.greeting = undefined;
    } else if ((inbox.isOpen || inbox.lacksEvents) && this.stalledTicks % ASK_AGAIN_TICKS === ASK_TICKS) {
      reports.send({ request: 'idle' });
    } else reports.reviewHandlers();
    this.update();
  }

  private get state(): SourceState {
    const { inbox } = this;
    const { state } = inbox;
    if (state === 'complete') return this.greeting === undefined ? 'complete' : 'greeted';
    return state === 'awaitingDirect' && inbox.expected === this.expectedBySummary ? 'awaitingRepair' : state;
  }

  private get ownService(): string | undefined {
    const { directory, messenger } = this.host.parts;
    return directory.nameOf(messenger.self.id)?.service;
  }

  private maxStalledTicks(isLive: boolean): number {
    switch (this.state) {
      case 'awaitingGossip':
        return LATE_TICKS;
      case 'awaitingDirect':
        return isLive ? LATE_TICKS : FAILED_TICKS;
      case 'awaitingRepair':
        return FAILED_TICKS;
      case 'open':
      case 'greeted':
      case 'complete':
        return OPEN_TICKS;
    }
  }

  /** Call after each change. Does what has become possible, and asks for ticks while something is outstanding. */
  private update(): void {
    const { inbox, reports, requests, greeting, host } = this;
    if (greeting !== undefined && inbox.isDue(greeting)) this.answerGreeting(greeting);
    reports.completeAnswer();
    if (!this.holdsRequests) requests.serveAll();
    if (this.state !== 'complete' || this.lateWatch?.needsTicks || reports.isWatchingHandlers) {
      host.watch(this);
      if (inbox.heldBytes > 0) host.limitHeldBytes();
    } else {
      this.stalledTicks = 0;
      requests.resetWait();
      host.unwatch(this);
    }
  }

  private watchLate(): LateWatch {
    this.lateWatch ??= new LateWatch(this.inbox);
    return this.lateWatch;
  }

  /** The message does not continue what has arrived, and is discarded. */
  private awaitRetransmission({ count, last }: EventsMessage): void {
    this.inbox.isOpen = true;
    if (count > 0) this.inbox.expect(last);
  }

  /** Returns the last sequence among the positions that this node wants, or 0. Notes those that are for its service. */
  private readPositions(positions: readonly Position[], followsGossip: boolean): number {
    let last = 0;
    for (const { topic, sequence, at } of positions) {
      if (!this.wants(topic, at, followsGossip)) continue;
      last = Math.max(last, sequence);
      if (topic.service !== undefined) this.foreignRepairs.expect(sequence);
    }
    return last;
  }

  /** Expects the direct events up to the sequence. They get their full time, unless others are outstanding already. */
  private beginWait(sequence: number): void {
    const { state } = this.inbox;
    if (state === 'complete' || state === 'open') this.stalledTicks = 0;
    this.inbox.expect(sequence);
  }

  /**
   * @param followsGossip whether this node has got an earlier event. It is then promised this one, even if it was not
   * ready.
   */
  private wants({ lane, pattern, zones, service }: Topic, emittedAt: number, followsGossip: boolean): boolean {
    const { settings, interest } = this.host.parts;
    if (service !== undefined && (service !== this.ownService || !this.host.service.handles(pattern))) return false;
    return zones?.includes(settings.zone) !== false && interest.wanted(lane, pattern, emittedAt, followsGossip);
  }

  private answerGreeting({ knownEpoch, clockOffset }: OpenGreeting): void {
    const { inbox, epoch } = this;
    const { interest, engine } = this.host.parts;
    this.greeting = undefined;
    const grownAt = interest.grownAt(inbox.lane, knownEpoch);
    const isFirstInterest = grownAt === interest.joinedAt;
    const first = isFirstInterest ? inbox.firstGossiped : undefined;
    const since = Math.min(grownAt, first?.at ?? Infinity) + clockOffset;
    const baseline = engine.baselineOf(inbox.id);
    // If a gossiped event from before the join arrived late, the direct events after it would be missing.
    inbox.skipGossip(baseline ?? 0);
    const gossiped = first?.sequence ?? (isFirstInterest && baseline !== undefined ? baseline + 1 : undefined);
    this.reports.send({ epoch, baseline, since: since < Infinity ? since : undefined, gossiped });
  }
}

import {
  areHandlersBusy,
  type BroadcastEvent,
  type NodeId,
  put,
  Timer,
  TYPICAL_SEGMENT_BYTES,
  type UnicastEvent,
  UNREACHABLE_MS,
} from '../../../engine/index.js';
import { APPLICATION_LANE } from '../../directory/interest.js';
import { Kind } from '../../messaging/messages.js';
import {
  encodeProgress,
  type EventsMessage,
  Flag,
  peekTopic,
  type Progress,
} from '../messages/direct-messages.js';
import { encodePositions, type PositionsMessage, type RepairRequest, settledKeyOf } from '../messages/positions-messages.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import { type Arrival, Inbox } from './inbox.js';
import type { Notices } from '../messages/notices.js';
import { loggedServiceOf, type Topic } from '../log/topic.js';
import type { ServiceReceiver } from './service-receiver.js';

/** Waits are counted in ticks of this many ms instead of by the clock, so that a stalled process loses no time. */
const TICK_MS = 25;

/** A listener that expects events asks for them after the first time, and then at the second interval. */
const ASK_TICKS = 250 / TICK_MS;
const ASK_AGAIN_TICKS = 2_000 / TICK_MS;

/** It raises `missed` after this long without progress: while the emitter is alive, and once it seems to have failed. */
const OVERDUE_TICKS = 9_000 / TICK_MS;
const FAILED_TICKS = 3_000 / TICK_MS;

/** An emitter that only may be holding events back gets this long. If it is cut off, it may return with them. */
const OPEN_TICKS = 25_000 / TICK_MS;

/** A request waits this long for the events before it. */
const REQUEST_TICKS = 500 / TICK_MS;
const MAX_HELD_REQUESTS = 1_024;

/** While handlers are behind, the emitter gets a report at this interval. */
const REPORT_TICKS = 100 / TICK_MS;

/** After a poll, the end of the handlers' work is reported if it comes within this time. */
const BUSY_TICKS = 2_000 / TICK_MS;

/** Departed emitters whose sequences are kept, so that nothing is delivered twice if one returns. */
const MAX_DEPARTED = 4_096;

/** An inbox, and the state of its reports. */
class Source extends Inbox {
  /** Whether the emitter's last message came by gossip, so that reports must take that way too. */
  isByNotice = false;
  reported = 0;
  /** What had arrived when the emitter last asked for a report. It may be waiting for that to be delivered. */
  askedAbout = 0;
  /** What another listener has last said is owed, having taken the emitter for failed. */
  owedByReport = -1;
  /** The last event for this node's service that is known to be owed. */
  owedToService = 0;
  /** What had arrived when a listener that gets no such events first passed one of the others on. */
  beforeOutsider = Infinity;
  /** The last sequence that is owed to this node, and that the emitter's farewell does not repeat. */
  beforeFarewell = 0;
  /** The epoch, and the sequence before a gap, that the emitter was last told of. */
  toldEpoch = -1;
  toldGap = -1;
  stalledTicks = 0;
  stepsAtTick = 0;
  /** Ticks since the last report. */
  quietTicks = 0;
  busyTicks = 0;
  isLimiting = false;
  readonly requests: (() => void)[] = [];
  requestTicks = 0;
  /** A greeting is answered once the gossip before it has arrived, which decides where this node's events begin. */
  greeting: { readonly knownEpoch: number; readonly clockOffset: number; readonly after: number } | undefined;

  get isWaiting(): boolean {
    return this.isOpen || this.isOwed || this.bytes > 0 || this.greeting !== undefined;
  }

  expectForService(sequence: number): void {
    const isNew = sequence > this.owedToService;
    this.owedToService = Math.max(this.owedToService, sequence);
    if (!isNew || sequence <= this.beforeOutsider) return;
    this.beforeOutsider = Infinity;
    this.report('lost');
  }

  /** Whether events that the emitter has announced are still to be delivered. */
  get isBehind(): boolean {
    return this.isOpen || this.isHoldingBatches;
  }
}

/** Takes the events of other nodes, reports progress to their emitters, and raises `missed` for what does not come. */
export class DirectReceiver {
  private readonly sources = new Map<NodeId, Map<string, Source>>();
  /** The sources that wait for something, or whose handlers are behind. */
  private readonly watched = new Set<Source>();
  private readonly timer = new Timer(() => this.tick());

  constructor(
    private readonly parts: DeliveryParts,
    private readonly notices: Notices,
    private readonly service: ServiceReceiver,
  ) {}

  get heldBytes(): number {
    let bytes = 0;
    for (const source of this.watched) bytes += source.bytes;
    return bytes;
  }

  inboxesOf(origin: NodeId): Iterable<Inbox> {
    return this.sources.get(origin)?.values() ?? [];
  }

  /** The sequence up to which none of the emitter's events will reach the application any more. Undefined if none will. */
  deliveredFrom(origin: NodeId): number | undefined {
    if (this.parts.interest.of(APPLICATION_LANE) === undefined) return undefined;
    return this.sources.get(origin)?.get(APPLICATION_LANE)?.delivered ?? 0;
  }

  receiveGossiped(lane: string, event: BroadcastEvent): void {
    const source = this.sourceOf(event.origin.id, lane);
    source.addGossiped(event);
    this.changed(source);
  }

  /** @param isByNotice whether the message came by gossip. */
  receiveEvents(from: NodeId, message: EventsMessage, arrival: Arrival, isByNotice: boolean, now: number): void {
    const { flags, topic, previous, last, count } = message;
    const interest = this.parts.interest.of(topic.lane);
    if (interest === undefined) return this.refuse(from, message);
    const source = this.sourceOf(from, topic.lane);
    if (flags & Flag.late) return source.delivered < previous ? source.report('delayed') : undefined;
    if (flags & Flag.farewell) {
      const followsGossip = message.after >= (source.firstGossiped?.sequence ?? Infinity);
      if (last <= source.received || !this.wanted(topic, now - message.ageMs, followsGossip)) return;
      source.addBatch({ ...message, previous: source.beforeFarewell }, arrival, now);
      return this.changed(source);
    }
    source.isByNotice = isByNotice;
    if (flags & Flag.behind) this.parts.leftBehind.leftBehind(from);
    const isStale = message.epoch < interest.epoch;
    const hasGap = previous > source.received && !(flags & Flag.first);
    source.isOpen = isStale || hasGap || (flags & Flag.more) !== 0;
    if ((isStale || hasGap) && count > 0) source.owed = Math.max(source.owed, last);
    if (isStale) {
      // Events for the new patterns may be missing in between. The emitter starts over once it has the profile.
      if (source.toldEpoch < interest.epoch) this.parts.directory.sendOwnProfile(from);
      source.toldEpoch = interest.epoch;
    } else if (hasGap) {
      if (source.toldGap < source.received || count === 0) this.report(source, { request: 'gap' });
      source.toldGap = source.received;
    } else {
      if (last > source.received || count === 0) source.addBatch(message, arrival, now);
      if (count === 0) source.busyTicks = BUSY_TICKS;
      if (flags & Flag.report) {
        source.askedAbout = source.received;
        this.report(source);
      }
    }
    this.changed(source);
  }

  /** Takes an event from another listener, if it continues what this node has. */
  receiveRepair(origin: NodeId, message: EventsMessage, via: NodeId, now: number): void {
    const source = this.sources.get(origin)?.get(message.topic.lane);
    if (source === undefined || message.previous > source.received || message.last <= source.received) return;
    if (message.last > source.owed) return;
    if (loggedServiceOf(via, this.parts.directory) !== this.ownService) {
      // That listener's events follow each other without those for this node's service.
      if (source.owedToService > source.received) return;
      source.beforeOutsider = Math.min(source.beforeOutsider, source.received);
    }
    source.addBatch(message, { hops: 2, receivedFrom: via }, now);
    this.changed(source);
  }

  receivePositions(from: NodeId, message: Exclude<PositionsMessage, RepairRequest>, isByNotice: boolean, now: number): void {
    const { origin, lane, positions } = message;
    const { interest, messenger } = this.parts;
    if (origin === messenger.self.id || interest.of(lane) === undefined) return;
    const source = this.sourceOf(origin, lane);
    let owed = 0;
    // Events after one that this node has got are promised to it, even if it was not ready then.
    const followsGossip = message.type === 'fence' && source.firstGossiped !== undefined && this.parts.isOrdered(lane);
    for (const { topic, sequence, at } of positions) {
      if (!this.wanted(topic, at, followsGossip)) continue;
      owed = Math.max(owed, sequence);
      if (topic.service !== undefined) source.expectForService(sequence);
    }
    if (message.type === 'farewell') {
      // A farewell: the emitter holds nothing back that it does not name or repeat.
      source.isOpen = false;
      if (message.settled.includes(settledKeyOf(messenger.self.id, interest.of(lane)!.epoch))) owed = 0;
      source.beforeFarewell = owed;
    }
    // The wait for it starts now.
    if (!source.isOwed && source.bytes === 0) source.stalledTicks = 0;
    source.owed = Math.max(source.owed, owed);
    if (from !== origin && owed > source.received) {
      source.owedByReport = source.owed;
      const request = encodePositions({ type: 'repairRequest', origin, lane, positions: [], received: source.received }, now);
      messenger.send(from, Kind.eventPositions, 0, request);
    }
    if (message.type === 'fence') source.fence(message.offset, owed);
    if (message.type === 'greeting') {
      const { knownEpoch, sentAt: at, after } = message;
      // A repeated greeting is answered at once.
      source.greeting = { knownEpoch, clockOffset: at - now, after: source.greeting === undefined ? after : 0 };
      source.isByNotice = isByNotice;
      source.isOpen ||= isByNotice;
    }
    this.changed(source);
  }

  /** Holds a request while earlier events of its caller are held. Returns false if it may run at once. */
  holdRequest(message: UnicastEvent, serve: (message: UnicastEvent) => void): boolean {
    const source = this.sources.get(message.from)?.get(APPLICATION_LANE);
    if (source === undefined || !source.isBehind || source.requestTicks >= REQUEST_TICKS) return false;
    if (source.requests.push(() => serve(message)) >= MAX_HELD_REQUESTS) source.requestTicks = REQUEST_TICKS;
    this.changed(source);
    return true;
  }

  /** The emitter's events have begun to wait for handlers. */
  handlersBehind(origin: NodeId): void {
    const source = this.sources.get(origin)?.get(APPLICATION_LANE);
    if (source?.received) this.report(source);
  }

  /** Call before a member's stream is discarded. If the member has departed, its partly received events are lost. */
  reportIncomplete(origin: NodeId): void {
    if (this.parts.messenger.isLive(origin)) return;
    for (const { kind, id, length, start } of this.parts.engine.unicast.incompleteFrom(origin)) {
      if (kind !== Kind.events) continue;
      const source = this.sourceOf(origin, peekTopic(start)?.lane ?? APPLICATION_LANE);
      const sizes = {
        receivedBytes: start.length,
        segments: Math.ceil(length / TYPICAL_SEGMENT_BYTES),
        missingSegments: Math.ceil((length - start.length) / TYPICAL_SEGMENT_BYTES),
      };
      const timer = new Timer(() => {
        if (id <= source.received || this.parts.messenger.isLive(origin)) return;
        this.parts.messageLost({ origin: source.origin, sequence: id, ...sizes, reason: 'stalled' });
        source.owed = Math.max(source.owed, id);
        this.changed(source);
      });
      // Until then, an emitter that is only cut off may return with the event.
      this.parts.scheduler.after(timer, Math.max(0, this.parts.settings.repairCache.maxAgeMs - UNREACHABLE_MS));
    }
  }

  /** Confirms everything, so that no emitter takes it for undelivered when this node leaves. */
  confirmAll(): void {
    for (const [origin, lanes] of this.sources) {
      if (this.parts.engine.peer(origin) === undefined) continue;
      for (const source of lanes.values()) if (source.reported < source.delivered) this.report(source);
    }
  }

  private answerGreeting(source: Source): void {
    const { interest } = this.parts;
    const { knownEpoch, clockOffset } = source.greeting!;
    source.greeting = undefined;
    const grownAt = interest.grownAt(source.lane, knownEpoch);
    const isJoining = grownAt === interest.joinedAt;
    const first = isJoining ? source.firstGossiped : undefined;
    const since = Math.min(grownAt, first?.at ?? Infinity) + clockOffset;
    const epoch = interest.of(source.lane)?.epoch;
    const baseline = this.parts.engine.baselineOf(source.id);
    // A late event from before the join would lack the direct events after it.
    source.skipGossip(baseline ?? 0);
    const gossiped = first?.sequence ?? (isJoining && baseline !== undefined ? baseline + 1 : undefined);
    this.report(source, { epoch, baseline, since: since < Infinity ? since : undefined, gossiped });
  }

  /** The emitter of an event for one service awaits an answer even from a replica that has stopped listening. */
  private refuse(from: NodeId, { flags, topic, count, last }: EventsMessage): void {
    if (topic.service === undefined || count === 0 || flags & Flag.farewell) return;
    if (last > (this.sources.get(from)?.get(topic.lane)?.received ?? 0)) this.service.refuse(from, last);
  }

  private get ownService(): string | undefined {
    return this.parts.directory.nameOf(this.parts.messenger.self.id)?.service;
  }

  private wanted({ lane, pattern, zones, service }: Topic, emittedAt: number, hasJoined: boolean): boolean {
    const { settings, interest } = this.parts;
    if (service !== undefined && (service !== this.ownService || !this.service.handles(pattern))) return false;
    return zones?.includes(settings.zone) !== false && interest.wanted(lane, pattern, emittedAt, hasJoined);
  }

  private sourceOf(origin: NodeId, lane: string): Source {
    let lanes = this.sources.get(origin);
    if (lanes === undefined) {
      if (this.sources.size >= this.parts.engine.members.length + MAX_DEPARTED) this.forgetOldest();
      this.sources.set(origin, (lanes = new Map()));
    }
    return lanes.get(lane) ?? put(lanes, lane, new Source(origin, lane, this.parts, this.service));
  }

  private forgetOldest(): void {
    for (const [origin, lanes] of this.sources) {
      if (this.parts.messenger.isLive(origin)) continue;
      for (const source of lanes.values()) if (this.watched.delete(source)) source.giveUp('overload');
      return void this.sources.delete(origin);
    }
  }

  private changed(source: Source): void {
    if (source.greeting !== undefined && source.isDue(source.greeting)) this.answerGreeting(source);
    if (source.reported < source.askedAbout && source.delivered >= source.askedAbout) this.report(source);
    if (!source.isBehind || source.requestTicks >= REQUEST_TICKS)
      while (source.requests.length > 0) source.requests.shift()!();
    if (!source.isWaiting && !source.isLimiting && source.busyTicks === 0) {
      source.stalledTicks = source.requestTicks = 0;
      return void this.watched.delete(source);
    }
    this.watched.add(source);
    this.parts.scheduler.after(this.timer, TICK_MS);
    if (source.bytes === 0 || this.heldBytes <= 2 * this.parts.settings.repairCache.maxBytes) return;
    [...this.watched].reduce((a, b) => (b.bytes > a.bytes ? b : a)).giveUp('overload');
  }

  private tick(): void {
    for (const source of this.watched) {
      source.release();
      source.requestTicks = source.isBehind ? source.requestTicks + 1 : 0;
      source.stalledTicks = source.isWaiting && source.steps === source.stepsAtTick ? source.stalledTicks + 1 : 0;
      source.stepsAtTick = source.steps;
      source.quietTicks++;
      const isMember = this.parts.messenger.isLive(source.id);
      const isFailed = !isMember || source.owed === source.owedByReport;
      const owedTicks = isFailed && !source.isHoldingBatches ? FAILED_TICKS : OVERDUE_TICKS;
      if (source.stalledTicks >= (source.isOwed || source.bytes > 0 ? owedTicks : OPEN_TICKS)) {
        source.giveUp(isMember ? 'delayed' : 'lost');
        source.stalledTicks = 0;
      }
      if (!isMember) [source.isLimiting, source.busyTicks, source.greeting] = [false, 0, undefined];
      else if ((source.isOpen || source.isOwed) && source.stalledTicks % ASK_AGAIN_TICKS === ASK_TICKS)
        this.report(source, { request: 'idle' });
      else if (source.isLimiting && source.quietTicks >= REPORT_TICKS) this.report(source);
      else if (source.busyTicks > 0 && (--source.busyTicks === 0 || !this.loadOf(source).isBusy)) this.report(source);
      this.changed(source);
    }
  }

  private report(source: Source, more?: Partial<Progress>): void {
    const { id, lane, delivered } = source;
    const load = this.loadOf(source);
    source.reported = delivered;
    source.quietTicks = 0;
    source.isLimiting = load.room !== undefined;
    if (!load.isBusy) source.busyTicks = 0;
    const body = encodeProgress({ lane, last: delivered, ...load, ...more });
    if (source.isByNotice) this.notices.send(id, Kind.eventProgress, 0, body);
    else this.parts.messenger.send(id, Kind.eventProgress, 0, body);
    if (!source.isLimiting) return;
    this.watched.add(source);
    this.parts.scheduler.after(this.timer, TICK_MS);
  }

  private loadOf({ id, lane }: Source): Pick<Progress, 'waiting' | 'room' | 'isBusy'> {
    const load = lane === APPLICATION_LANE ? this.parts.handlerLoad(id) : undefined;
    if (load === undefined) return {};
    const { waiting, room } = load;
    const isBusy = areHandlersBusy(load);
    return { waiting: waiting || undefined, room: room < Infinity ? room : undefined, isBusy: isBusy || undefined };
  }
}

import {
  announcesInterest,
  FRAGMENT_BYTES,
  isObserverId,
  type MemberEvent,
  type GwyhEngine,
  type LeftBehindReason,
  type NodeId,
  RESPONSIVE_MS,
  Timer,
  writeUint,
} from '../../../engine/index.js';
import { GwyhMessageTooLargeError, GwyhQueueFullError } from '../../base/errors.js';
import { hasRoom } from '../../base/memory-share.js';
import type { NodeSettings } from '../../config/node-settings.js';
import { APPLICATION_LANE } from '../../directory/interest.js';
import { EVENT_LANE } from '../../messaging/group-messages.js';
import { Kind } from '../../messaging/messages.js';
import { ENTRY_BYTES } from '../../pump/broadcast-queue.js';
import { type Audience, Audiences } from './audiences.js';
import { Backpressure } from '../pacing/pacer.js';
import { encodePositions, HEADER_BYTES, LENGTH_BYTES, type Progress } from '../messages/direct-messages.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import { type Batch, EventLog, Lane } from '../log/event-log.js';
import { gossipFarewell } from './farewell.js';
import { DETOUR_MS, type ListenerSender } from './listener-sender.js';
import type { Notices } from '../messages/notices.js';

/** A batch fits a unicast message that needs no fragments, and its handlers run without a pause for promise callbacks. */
const BATCH_BYTES = FRAGMENT_BYTES - HEADER_BYTES;
const BATCH_EVENTS = 64;

/** Backpressure is judged for the first event of a batch, and then for every so many. */
const CHECKED_EVENTS = 16;

const REVIEW_MS = 1_000;

/** A member is normally heard of within this many ms of its start, and before it is ready. */
const NOTICED_MS = 2_000;

/** A request waits for events that were gossiped within this many ms before it. */
const RECENT_MS = 1_000;

/** Sends this node's events straight to their listeners. See docs/internals/protocol/direct-events.md. */
export class DirectSender {
  readonly self: NodeId;
  readonly log: EventLog;
  readonly audiences: Audiences;
  readonly lanes = new Map<string, Lane>();
  private closingSince = Infinity;
  private wasHeardWhileClosing = false;
  private toldAt = -Infinity;
  private readonly engine: GwyhEngine;
  private readonly backpressure: Backpressure;
  /** The listeners that have something to confirm. */
  private readonly active = new Set<ListenerSender>();
  private readonly reviewTimer = new Timer(now => this.review(now));
  private readonly expiryTimer = new Timer(now => this.expire(now));
  /** The batch that the events of this turn are gathered in. */
  private readonly open = { page: newPage(), length: 0, count: 0, last: 0, at: 0 };
  private openFor: Audience | undefined;
  private isFlushing = false;

  constructor(
    private readonly settings: NodeSettings,
    private readonly parts: DeliveryParts,
    private readonly notices: Notices,
  ) {
    const { engine, scheduler } = parts;
    this.engine = engine;
    this.self = parts.messenger.self.id;
    this.log = new EventLog(
      settings.repairCache,
      name => this.laneOf(name),
      count => this.countUndelivered(count),
    );
    this.audiences = new Audiences(settings, parts.directory, this);
    this.backpressure = new Backpressure({
      waits: parts.waits,
      now: () => scheduler.now(),
      nameOf: id => parts.labels.nameOf(id),
      isMemoryShort: () => this.log.waitingMemory > settings.maxSendQueueBytes / 2,
      isAwaitedBy: id => (parts.handlerLoad(id)?.waiting ?? 0) > 0,
      leftBehind: (listener, reason) => this.leaveBehind(listener, reason),
    });
  }

  /** The longest queue of a listener that is not down. */
  get longestQueue(): { waiting: number; waitingBytes: number } {
    let [waiting, waitingBytes] = [0, 0];
    for (const { member, backlog } of this.active) {
      if (member.isDown) continue;
      waiting = Math.max(waiting, backlog.events - backlog.eventsInFlight);
      waitingBytes = Math.max(waitingBytes, backlog.bytes - backlog.bytesInFlight);
    }
    return { waiting, waitingBytes };
  }

  get isClosing(): boolean {
    return this.closingSince < Infinity;
  }

  /** Takes an event, and returns its sequence. Copies the payload. Throws if it is too large, or the queue is full. */
  add(audience: Audience, payload: Uint8Array, now: number): number {
    const { open, engine, settings } = this;
    const { lane, topic } = audience;
    if (payload.length > settings.maxMessageBytes)
      throw new GwyhMessageTooLargeError(payload.length, settings.maxMessageBytes);
    if (this.log.waiting > 0) this.makeRoom(audience, payload.length + ENTRY_BYTES, now);
    const size = LENGTH_BYTES + payload.length;
    // No listener's limit is below 1 KiB, so an event that may exceed one stays alone.
    const isAlone = payload.length > 1_024;
    if (this.openFor !== audience || isAlone || open.length + size + topic.bytes.length > BATCH_BYTES) this.flush();
    lane.offset++;
    if (open.count++ === 0) {
      this.openFor = audience;
      open.last = engine.lastSequence + lane.offset;
      open.at = now;
    } else open.last++;
    const bytes = isAlone ? Buffer.allocUnsafe(size) : open.page;
    writeUint(bytes, open.length, LENGTH_BYTES, payload.length);
    bytes.set(payload, open.length + LENGTH_BYTES);
    open.length += size;
    if (isAlone) this.close(bytes);
    else if (open.count === BATCH_EVENTS) this.flush();
    return open.last;
  }

  /** Returns a promise if the emitter should wait before its next event. */
  pressureOf(audience: Audience, now: number): Promise<void> | undefined {
    const unsent = this.openFor === audience ? this.open.count : 0;
    if (unsent > 1 && unsent % CHECKED_EVENTS > 0 && !this.backpressure.isWaiting) return undefined;
    return this.backpressure.check(audience.topic, audience.listeners, unsent, now);
  }

  /** Passes the open batch to its listeners. */
  flush(): void {
    if (this.openFor === undefined) return;
    const { page, length } = this.open;
    if (2 * length < BATCH_BYTES) return this.close(Buffer.from(page.subarray(0, length)));
    this.open.page = this.log.takePage() ?? newPage();
    this.close(page.subarray(0, length), page);
  }

  /** Call before an event is gossiped. Tells its listeners which direct events precede it. */
  fence(lane: Lane, now: number): void {
    this.flush();
    if (lane.fenced === lane.last && !lane.isFenceDue) return;
    const positions = lane.positions.all.filter(({ sequence }) => sequence > lane.fenced);
    const body = encodePositions({ origin: this.self, lane: lane.name, positions, offset: lane.offset }, now);
    this.notices.send(undefined, Kind.eventPositions, 0, body, lane.name);
    lane.fenced = lane.last;
    lane.isFenceDue = false;
  }

  /** Call before a request to the member, so that it does not overtake the application's events. */
  precede(to: NodeId): void {
    this.flush();
    const { now } = this.engine;
    const lane = this.lanes.get(APPLICATION_LANE);
    const hasGossiped = lane !== undefined && now - lane.gossipedAt < RECENT_MS;
    if (hasGossiped || this.log.waiting > 0)
      this.audiences.listenerOf(to, APPLICATION_LANE)?.precedeRequest(hasGossiped, now);
  }

  receive(from: NodeId, progress: Progress, now: number): void {
    this.flush();
    // Lanes are never deleted, so only this node's own events may create one.
    const listener = this.lanes.has(progress.lane) ? this.audiences.listenerOf(from, progress.lane) : undefined;
    if (listener === undefined) return;
    listener.receive(progress, now);
    if (listener.isAtRest) this.active.delete(listener);
    else this.activate(listener);
    this.backpressure.update(listener, now);
  }

  profileChanged(id: NodeId, now: number): void {
    this.flush();
    this.audiences.profileChanged(id, this.lanes.values(), now);
  }

  memberChanged(event: MemberEvent, now: number): void {
    const { id } = event.member;
    this.flush();
    this.audiences.forgetDown(now);
    if (event.type === 'up' && !this.audiences.has(id)) this.tellEarlierRelease(event.member, now);
    this.audiences.memberChanged(event, this.lanes.values(), now);
    for (const lane of this.lanes.values()) lane.isFenceDue = lane.offset > 0;
    for (const listener of this.active) if (listener.member.id === id) this.backpressure.update(listener, now);
  }

  /** @param isSilent undefined if the stream to the member was discarded. */
  pathChanged(id: NodeId, isSilent: boolean | undefined, now: number): void {
    this.flush();
    this.audiences.pathChanged(id, isSilent, now);
  }

  /** Asks all listeners to confirm what they have. */
  beginClose(now: number): void {
    this.flush();
    this.closingSince = now;
    for (const listener of this.active)
      if (!listener.transmit(now) || listener.backlog.next === undefined) listener.poll(now);
  }

  /** How many events a closing node still waits for. Listeners that are left behind or unreachable do not count. */
  countAwaited(now: number): number {
    this.flush();
    // A node that is cut off has nobody to leave its events with yet.
    const { hasHeardLink } = this;
    this.wasHeardWhileClosing ||= hasHeardLink;
    let count = hasHeardLink ? 0 : this.log.unconfirmed;
    for (const listener of this.active) {
      if (listener.isSettled || listener.load.isBehind || listener.isUnreachable(DETOUR_MS, now)) continue;
      count = Math.max(count, 1, this.wasHeardWhileClosing ? listener.backlog.events : 0);
      listener.pollUnlessAsked(now);
    }
    return count;
  }

  /** Leaves the last events with the members that stay. Returns whether it is worth waiting for their confirmation. */
  sayFarewell(now: number): boolean {
    this.flush();
    const lanes = [...this.lanes.values()].filter(({ last }) => last > 0);
    const { zone } = this.settings;
    const emptyZone = this.engine.members.some(member => member.zone === zone) ? undefined : zone;
    for (const lane of lanes)
      gossipFarewell(this.self, lane, this.audiences.settledIn(lane.name), emptyZone, this.log, this.notices, now);
    return lanes.length > 0 && this.hasHeardLink;
  }

  /** Counts the events that no listener has confirmed as undelivered, and returns their number. */
  discardUnconfirmed(): number {
    this.engine.context.counters.broadcastsUndelivered += this.log.unconfirmed;
    return this.log.unconfirmed;
  }

  // AudiencesHost

  laneOf(name: string): Lane {
    let lane = this.lanes.get(name);
    if (lane === undefined) {
      // The application's events share a unicast lane with those for queue groups, which keeps them all in order.
      lane = new Lane(name, name === APPLICATION_LANE ? EVENT_LANE : EVENT_LANE - 1 - this.lanes.size);
      this.lanes.set(name, lane);
    }
    return lane;
  }

  activate(listener: ListenerSender): void {
    this.active.add(listener);
    this.parts.scheduler.after(this.reviewTimer, REVIEW_MS);
  }

  remove(listener: ListenerSender): void {
    this.flush();
    listener.backlog.removeWhile(() => true, listener.member.isDown || this.isAlone ? 'dropped' : 'unwanted');
    this.active.delete(listener);
    this.backpressure.release(listener);
  }

  unicast(to: NodeId, lane: number, kind: number, id: number, body: Uint8Array, prefix?: Uint8Array): void {
    const { engine } = this;
    const { pump } = this.parts;
    engine.send(this.isFlushing ? engine.now : pump.timeOfMessage(), to, {
      lane,
      kind,
      id,
      body,
      prefix,
      isStable: true,
      isPatient: kind === Kind.events && !this.isClosing,
      behind: undefined,
    });
    // The events of a batch have had their own drain scheduled.
    if (!this.isFlushing) pump.drainAfterReactions();
  }

  gossip(to: NodeId, kind: number, id: number, body: Uint8Array): void {
    this.notices.send(to, kind, id, body);
  }

  isAcknowledged(id: NodeId): boolean {
    return this.engine.unicast.queuedFor(id) === 0;
  }

  canGossip(to: NodeId, since: number): boolean {
    const heardAfter = Math.max(since, this.parts.scheduler.now() - RESPONSIVE_MS);
    return this.engine.links.some(
      ({ id, isObserver, lastReceivedAt }) => id !== to && !isObserver && lastReceivedAt > heardAfter,
    );
  }

  /** A member of an earlier release cannot catch up on direct events. A gap in the broadcast stream makes it raise `missed`. */
  private tellEarlierRelease({ id, incarnation }: MemberEvent['member'], now: number): void {
    // An incarnation begins as the time of the start.
    const uptimeMs = this.settings.network.wallClock() - incarnation;
    // A node that has just joined may have got its list from a link that had not heard of the member yet.
    const isInTime = uptimeMs < NOTICED_MS && !this.parts.join.isJoining(now);
    if (announcesInterest(id) || isObserverId(id) || isInTime) return;
    const since = Math.max(now - uptimeMs, this.toldAt);
    if (![...this.lanes.values()].some(({ positions }) => positions.all.some(({ at }) => at > since))) return;
    this.toldAt = now;
    this.engine.skipSequence(now);
    this.parts.pump.drainSoon();
  }

  private get hasHeardLink(): boolean {
    return this.canGossip(this.self, this.closingSince);
  }

  get isAlone(): boolean {
    return this.engine.links.every(({ isObserver }) => isObserver);
  }

  private close(payloads: Uint8Array, page?: Uint8Array): void {
    const { open, log, settings } = this;
    const { topic, lane, listeners } = this.openFor!;
    const { last, count, at } = open;
    this.openFor = undefined;
    open.length = open.count = 0;
    const batch: Batch = {
      topic,
      last,
      count,
      payloads,
      at,
      after: lane.gossiped,
      holders: 0,
      unsent: 0,
      isSettled: false,
      page,
    };
    lane.last = last;
    lane.positions.record(topic, last, at);
    this.isFlushing = true;
    for (const listener of listeners) {
      listener.push(batch, at);
      this.activate(listener);
    }
    this.isFlushing = false;
    // Only now, because a small log frees the page of a batch that no backlog holds.
    log.add(batch);
    this.parts.scheduler.after(this.expiryTimer, settings.repairCache.maxAgeMs);
    if (!this.isAlone) return;
    this.engine.context.counters.broadcastsUnheard += count;
    // An event with a pattern may still wait for a queue group.
    if (listeners.length > 0 || topic.pattern !== undefined) return;
    batch.isSettled = true;
    this.countUndelivered(count);
  }

  /** Drops half of the largest backlog if emits no longer follow its listener. Otherwise the emitter is too fast. */
  private makeRoom({ listeners }: Audience, bytes: number, now: number): void {
    const limit = this.settings.maxSendQueueBytes;
    while (this.log.waiting > 0 && this.log.waitingMemory + bytes > limit) {
      const unpaced = [...this.active].filter(
        each => each.backlog.waitingMemory > 0 && this.backpressure.isUnpaced(each, now),
      );
      if (unpaced.length === 0) {
        const held = Math.max(0, ...listeners.map(({ backlog }) => backlog.waitingMemory));
        if (held === 0 || hasRoom(limit, this.log.waitingMemory, held, bytes)) return;
        this.parts.queue.refused++;
        throw new GwyhQueueFullError();
      }
      const largest = unpaced.reduce((a, b) => (b.backlog.waitingMemory > a.backlog.waitingMemory ? b : a));
      const kept = largest.backlog.waitingMemory / 2;
      this.drop(largest, () => largest.backlog.waitingMemory > kept, now);
    }
  }

  private drop(listener: ListenerSender, test: (batch: Batch) => boolean, now: number): void {
    listener.backlog.removeWhile(test, 'dropped');
    if (!listener.member.isDown) this.leaveBehind(listener, listener.isUnreachable(DETOUR_MS, now) ? 'silent' : 'slow');
    listener.transmit(now);
  }

  private leaveBehind(listener: ListenerSender, reason: LeftBehindReason): void {
    if (listener.load.isBehind) return;
    listener.load.leftBehind = reason;
    this.engine.context.counters.listenersLeftBehind++;
    this.parts.leftBehind.listenerLeftBehind(listener.member.id, reason);
    this.backpressure.release(listener);
  }

  private review(now: number): void {
    const { maxAgeMs } = this.settings.repairCache;
    this.flush();
    for (const listener of this.active) {
      const isExpired = now - (listener.backlog.oldest?.at ?? now) >= maxAgeMs;
      // Half at a time, because each gap raises `missed`.
      if (isExpired && this.backpressure.isUnpaced(listener, now))
        this.drop(listener, ({ at }) => now - at >= maxAgeMs / 2, now);
      listener.review(now);
      if (listener.isAtRest) this.active.delete(listener);
    }
    if (this.active.size > 0) this.parts.scheduler.after(this.reviewTimer, REVIEW_MS);
  }

  private expire(now: number): void {
    this.log.expire(now);
    if (!this.log.isEmpty) this.parts.scheduler.after(this.expiryTimer, this.settings.repairCache.maxAgeMs / 4);
  }

  countUndelivered(count: number): void {
    this.engine.context.counters.broadcastsUndelivered += count;
    this.parts.undelivered.add(count);
  }
}

function newPage(): Uint8Array {
  return new Uint8Array(BATCH_BYTES);
}

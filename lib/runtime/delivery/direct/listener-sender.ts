import { FRAGMENT_BYTES, type NodeId } from '../../../engine/index.js';
import type { LaneInterest } from '../../directory/interest.js';
import { Kind, NO_BYTES } from '../../messaging/messages.js';
import { Backlog } from './backlog.js';
import { encodeEventsHeader, encodePositions, Flag, LENGTH_BYTES, type Progress } from '../messages/direct-messages.js';
import type { Batch, EventLog, Gossiped, Lane } from '../log/event-log.js';
import { ListenerLoad } from '../pacing/listener-load.js';

/** A report is requested this often within a backlog's mark, after this many events, or with the first batch after this many ms. */
const REPORTS_PER_MARK = 4;
const REPORT_EVENTS = 2_048;
const REPORT_MS = 2_000;

/** Without such a batch, an empty message requests it after this many ms. */
const POLL_MS = 2_500;

/** A listener that is silent for this long gets its events by gossip, ms. Shorter silences are mostly pauses. */
export const DETOUR_MS = 1_000;

/** The detour carries this much until the listener answers, so that a dead one costs the cluster little. */
const PROBE_BYTES = 16_384;
const PROBE_INTERVAL_MS = 5_000;

/** A listener is told of events that have waited this long for it, at this interval, ms. Within the promised 15 s. */
const LATE_MS = 9_000;
const LATE_INTERVAL_MS = 4_000;

/** A member, as the target of this node's events. */
export interface Recipient {
  readonly id: NodeId;
  readonly zone: string;
  maxBytes: number;
  isDown: boolean;
  /** Since when it has not acknowledged, monotonic ms. Infinity while it does. */
  silentSince: number;
}

export interface ListenerHost {
  readonly self: NodeId;
  readonly log: EventLog;
  readonly isClosing: boolean;
  /** Keeps the body and the prefix. */
  unicast(to: NodeId, lane: number, kind: number, id: number, body: Uint8Array, prefix?: Uint8Array): void;
  gossip(to: NodeId, kind: number, id: number, body: Uint8Array): void;
  /** Whether the member has acknowledged all of its unicast stream. */
  isAcknowledged(id: NodeId): boolean;
  /** Whether another member has been heard since that time, so that gossip may get through. */
  canGossip(to: NodeId, since: number): boolean;
}

/** Sends one lane's events to one member, at that member's pace. Times are monotonic ms. */
export class ListenerSender {
  readonly backlog: Backlog;
  readonly load: ListenerLoad;
  /** `probing`: gossip has carried a first message, and the rest waits for the answer. */
  private path: 'direct' | 'probing' | 'gossip' = 'direct';
  /** Until the member has said since when it listens: the epoch that was known before. */
  private greeting: number | undefined;
  /** The last sequence in the unicast stream, which retransmits by itself. */
  private inStream = 0;
  private polledBase = 0;
  private isPolled = true;
  private askedAt = -Infinity;
  private isAsking = false;
  private unaskedBytes = 0;
  private unaskedEvents = 0;
  private probedAt = -Infinity;
  private wasCutOff = false;
  private reachableSince = -Infinity;
  private toldLateAt = -Infinity;
  private announced: Gossiped | Batch | undefined;

  constructor(
    readonly member: Recipient,
    readonly lane: Lane,
    public interest: LaneInterest,
    private readonly host: ListenerHost,
  ) {
    this.backlog = new Backlog(host.log);
    this.load = new ListenerLoad(this.backlog);
  }

  get isSettled(): boolean {
    return this.backlog.isSettled && this.greeting === undefined;
  }

  /** Whether it needs no further review. A listener takes an emitter for failed unless a poll follows the last event. */
  get isAtRest(): boolean {
    return (this.isSettled && this.isPolled) || this.isDormant;
  }

  /** Whether it is down, and has been told all that there is to tell. */
  private get isDormant(): boolean {
    return this.member.isDown && this.backlog.events === 0 && this.path === 'probing' && this.probedAt > -Infinity;
  }

  /** Whether neither path is known to work. */
  isUnreachable(forMs: number, now: number): boolean {
    return this.member.isDown || (this.path !== 'gossip' && now - this.member.silentSince >= forMs);
  }

  push(batch: Batch, now: number): void {
    if (this.backlog.events === 0 && !this.isAsking) this.askedAt = now;
    this.backlog.push(batch);
    this.transmit(now);
  }

  /** The member may have been promised events before this node knew that it listens. Asks it since when. */
  greet(knownEpoch: number, now: number): void {
    this.greeting = Math.min(this.greeting ?? knownEpoch, knownEpoch);
    if (this.path === 'probing') this.probedAt = -Infinity;
    else this.poll(now);
  }

  receive({ last, wish, since, epoch, ...load }: Progress, now: number): void {
    const { backlog, lane } = this;
    const { bytes } = backlog;
    backlog.confirm(Math.min(last, lane.last));
    this.load.reported(load, bytes - backlog.bytes, now);
    this.isAsking = false;
    if (this.path === 'probing' && !this.member.isDown) this.path = 'gossip';
    if (this.greeting !== undefined && epoch === this.interest.epoch) this.catchUp(since ?? Infinity);
    else if (wish === 'gap') backlog.rewind();
    const hasNewGap = backlog.confirmed < backlog.base && this.polledBase < backlog.base;
    this.polledBase = backlog.base;
    if (!this.transmit(now) && (wish !== undefined || hasNewGap)) this.poll(now);
  }

  /** The direct path works again, or its stream was discarded. */
  resume(isDiscarded: boolean, now: number): void {
    if (isDiscarded) this.inStream = 0;
    if (this.member.isDown) return;
    if (this.path !== 'direct' && this.member.silentSince < Infinity) return;
    if (this.path === 'probing') this.reachableSince = now;
    this.path = 'direct';
    this.backlog.rewind(this.inStream);
    if (!this.isSettled && !this.transmit(now)) this.poll(now);
  }

  get isDetoured(): boolean {
    return this.path !== 'direct';
  }

  /** Call about once a second until it is settled. */
  review(now: number): void {
    const { member, backlog, path } = this;
    if (!member.isDown && this.host.isAcknowledged(member.id)) backlog.markArrived(this.inStream);
    const hasFailed = path === 'gossip' ? this.isAsking && now - this.askedAt >= REPORT_MS : path === 'direct';
    if (hasFailed && (member.isDown || now - member.silentSince >= DETOUR_MS)) {
      this.path = 'probing';
      this.probedAt = -Infinity;
      this.wasCutOff = false;
    }
    if (this.path === 'probing') {
      const isDue = this.probedAt === -Infinity || (!member.isDown && now - this.probedAt >= PROBE_INTERVAL_MS);
      const canGossip = this.host.canGossip(member.id, member.silentSince);
      // If this node was cut off itself, the direct path gets a moment to recover too.
      if (isDue && canGossip && !this.wasCutOff) this.probe(now);
      this.wasCutOff = !canGossip;
      return;
    }
    if (now - this.askedAt >= (path === 'gossip' && !this.isAsking ? DETOUR_MS : POLL_MS)) this.poll(now);
    const { oldest } = backlog;
    if (oldest === undefined || now - Math.max(oldest.at, this.reachableSince) < LATE_MS) return;
    if (now - this.toldLateAt < LATE_INTERVAL_MS) return;
    this.toldLateAt = now;
    this.sendEmpty(Flag.late, oldest.last, 0);
  }

  /** Requests a report, and tells the listener how far the lane goes. */
  poll(now: number): void {
    if (this.path !== 'probing' && !this.member.isDown) this.sendPoll(0, now);
  }

  pollUnlessAsked(now: number): void {
    if (!this.isAsking) this.poll(now);
  }

  /** Tells the listener of events that are not in its unicast stream, so that it holds the next request for them. */
  precedeRequest(hasGossiped: boolean, now: number): void {
    const latest = this.backlog.next ?? (hasGossiped ? this.lane.gossiped : this.announced);
    if (latest !== this.announced) this.poll(now);
    this.announced = latest;
  }

  private sendPoll(flags: number, now: number): void {
    const { backlog, lane, greeting } = this;
    this.asked(now);
    this.isPolled = true;
    if (greeting === undefined) {
      const last = backlog.next === undefined ? lane.last : backlog.previous;
      return this.sendEmpty(flags | Flag.report | this.flagsAtCursor, backlog.previous, last);
    }
    const positions = lane.positions.for(this.interest, this.member.zone);
    const message = { origin: this.host.self, lane: lane.name, positions, greeting: [greeting, now] as const };
    this.send(0, Kind.eventPositions, 0, encodePositions(message, now));
  }

  private probe(now: number): void {
    const { backlog } = this;
    this.probedAt = now;
    backlog.rewind();
    for (let bytes = 0; this.greeting === undefined && backlog.next !== undefined;) {
      if ((bytes += backlog.next.payloads.length) > PROBE_BYTES) break;
      this.sendNext(Flag.more, now);
    }
    this.sendPoll(Flag.more, now);
  }

  /** Sends what the window allows. Returns whether that was anything. */
  transmit(now: number): boolean {
    const { backlog, load } = this;
    if (this.greeting !== undefined || this.path === 'probing' || this.member.isDown) return false;
    let hasSent = false;
    while (backlog.isRetransmitting || (backlog.next !== undefined && load.hasWindow(this.host.isClosing, now))) {
      this.sendNext(0, now);
      hasSent = true;
    }
    return hasSent;
  }

  private sendNext(flags: number, now: number): void {
    const { backlog, member } = this;
    const { previous, isAtStart } = backlog;
    const { topic, last, count, payloads, at, after } = backlog.next!;
    backlog.advance();
    this.isPolled = false;
    if (this.path === 'direct') this.inStream = last;
    this.unaskedBytes += payloads.length;
    this.unaskedEvents += count;
    const isAsking =
      this.unaskedBytes >= this.load.markAt(now) / REPORTS_PER_MARK ||
      this.unaskedEvents >= REPORT_EVENTS ||
      now - this.askedAt >= REPORT_MS;
    if (isAsking) this.asked(now);
    // A longer event is alone in its batch.
    const isTooLarge = count === 1 && payloads.length - LENGTH_BYTES > member.maxBytes;
    flags |= this.flagsAtCursor | (isAtStart ? Flag.first : 0) | (isAsking ? Flag.report : 0);
    const message = {
      flags: flags | (isTooLarge ? Flag.tooLarge : 0),
      epoch: this.interest.epoch,
      previous,
      last,
      after: sequenceIn(after, member.zone),
      ageMs: now - at,
      count,
      topic,
      payloads: isTooLarge ? NO_BYTES : payloads,
    };
    this.send(this.lane.unicastLane, Kind.events, last, message.payloads, encodeEventsHeader(message));
  }

  private sendEmpty(flags: number, previous: number, last: number): void {
    const { lane, interest, member, backlog } = this;
    const after = backlog.next === undefined ? sequenceIn(lane.gossiped, member.zone) : 0;
    const { epoch } = interest;
    const message = { flags, epoch, previous, last, after, ageMs: 0, count: 0, topic: lane.topic, payloads: NO_BYTES };
    // The notice of a delay must not wait behind the events.
    this.send(
      flags & Flag.late ? 0 : lane.unicastLane,
      Kind.events,
      last,
      message.payloads,
      encodeEventsHeader(message),
    );
  }

  private send(unicastLane: number, kind: number, id: number, body: Uint8Array, prefix = NO_BYTES): void {
    const { host, member } = this;
    if (this.path !== 'direct') host.gossip(member.id, kind, id, Buffer.concat([prefix, body]));
    else if (prefix.length + body.length <= FRAGMENT_BYTES)
      host.unicast(member.id, unicastLane, kind, id, body, prefix);
    else host.unicast(member.id, unicastLane, kind, id, Buffer.concat([prefix, body]));
  }

  private get flagsAtCursor(): number {
    const { isAtStart, next } = this.backlog;
    return (isAtStart ? Flag.first : 0) | (next ? Flag.more : 0) | (this.load.leftBehind === 'slow' ? Flag.behind : 0);
  }

  private asked(now: number): void {
    if (!this.isAsking || this.path !== 'gossip') this.askedAt = now;
    this.isAsking = true;
    this.unaskedBytes = this.unaskedEvents = 0;
  }

  /** Adds the events that were emitted since that time. Those that have left the log become a gap. */
  private catchUp(since: number): void {
    const { backlog, lane, interest, member } = this;
    this.greeting = undefined;
    this.inStream = 0;
    for (const { sequence, at } of lane.expired.for(interest, member.zone)) {
      // The backlog may still hold what the log has dropped.
      const isHeld = !lane.expired.isMerged && backlog.has(sequence);
      if (at < since || sequence <= backlog.base || isHeld) continue;
      backlog.removeWhile(({ last }) => last <= sequence, 'dropped');
      backlog.base = sequence;
    }
    const isOwed = ({ topic, last, at }: Batch): boolean =>
      at >= since && last > backlog.base && topic.lane === lane.name && topic.isFor(interest, member.zone);
    backlog.merge(this.host.log.filter(isOwed));
  }
}

function sequenceIn({ everywhere, byZone }: Gossiped, zone: string): number {
  return byZone.get(zone) ?? everywhere;
}

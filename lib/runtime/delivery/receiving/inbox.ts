import {
  BroadcastEvent,
  type BroadcastMeta,
  type BroadcastOrigin,
  Fifo,
  type GapTransition,
  type MissedReason,
  type NodeId,
  readUint,
} from '../../../engine/index.js';
import { channelNameOf } from '../../messaging/channels/channel.js';
import { APPLICATION_LANE } from '../../routing/directory/interest.js';
import { isTooLong, LENGTH_BYTES } from '../log/batch.js';
import type { Topic } from '../log/topic.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import { type EventsMessage, Flag, QUEUED } from '../messages/direct-messages.js';
import { type KeptBatch, KeptBatches } from './kept-batches.js';
import type { ServiceReceiver } from './service-receiver.js';

/** Estimated memory of a held message besides its payload. */
const HELD_BYTES = 256;

/** How a message came. */
export type Arrival = Pick<BroadcastMeta, 'hops' | 'receivedFrom'>;

/**
 * What an inbox waits for. The first row that applies counts.
 *
 * | State            | Meaning                                                                       |
 * | ---------------- | ----------------------------------------------------------------------------- |
 * | `awaitingGossip` | Direct events are held until an earlier gossiped event has been delivered     |
 * | `awaitingDirect` | Expected direct events have not arrived. Later gossiped ones are held.        |
 * | `open`           | No event is known to be missing, but the emitter may be holding some back     |
 * | `complete`       | Every event that this node knows of has been delivered, or reported as missed |
 *
 * Arrivals lead towards `complete`. So does `giveUp()`, which raises `missed`.
 */
export type InboxState = 'awaitingGossip' | 'awaitingDirect' | 'open' | 'complete';

interface HeldBatch extends KeptBatch {
  readonly arrival: Arrival;
}

/** A gossiped event, with the values of the last fence before it. */
interface FencedEvent {
  readonly event: BroadcastEvent;
  readonly follows: number;
  readonly offset: number;
}

export type InboxParts = Pick<
  DeliveryParts,
  'diagnostics' | 'engine' | 'isOrdered' | 'listenerBacklogs' | 'missed' | 'settings'
>;

/**
 * Merges what one emitter sends in one lane, directly and by gossip, into the order of emission. A direct message names the
 * gossiped event that it comes `after`, and a fence names the direct event that the next gossiped ones follow.
 */
export class Inbox {
  /** Whether the emitter may be holding events back. */
  isOpen = false;
  /** Whether the emitter's last message said that it holds no further events, which explains a silence. */
  isEmitterIdle = false;
  /** Whether the emitter's farewell, or a referral to it, has arrived. */
  hasFarewell = false;
  /** Memory of the held messages. */
  heldBytes = 0;
  /** Rises with each delivery that brings the end of a wait nearer. In an unordered lane, nothing waits for gossip. */
  deliveries = 0;
  readonly kept = new KeptBatches();

  // Sequences of direct events

  /** The events up to these have arrived, and have been delivered. */
  received = 0;
  delivered = 0;
  /** The highest that is known to be meant for this node. */
  expected = 0;
  private expectedAtTick = 0;
  /** The highest that was reported as missed. */
  private givenUp = 0;
  /** The emitter's last when its warning raised `missed`. These events are still awaited. */
  private reportedLate = 0;
  /** The event that the last delivered gossiped one followed. */
  private followedByGossip = 0;
  /** From the last fence: the event that later gossiped ones follow, and what is added to their sequences. */
  private readonly fence = { follows: 0, offset: 0 };

  // Sequences of gossiped events

  /** The first that has arrived. */
  firstGossiped: { readonly sequence: number; readonly at: number } | undefined;
  private gossipDelivered = 0;
  /** A later direct event was delivered, so an event up to this one now comes too late. */
  private gossipOvertaken = 0;
  /** The events up to this one are not wanted, and are dropped without being counted. */
  private gossipSkipped = 0;
  /** Whether the last direct event has passed unwanted gossip that had no sequence yet. */
  private hasPassedQueued = false;

  /** The last sequence that the application was given. */
  private lastSequence = 0;
  /** Whether a loss must be raised before the next event is delivered. */
  private isMissedDue = false;
  /** Whether diagnostics were last told that a gap is open. */
  private isGapPublished = false;
  private readonly heldBatches = new Fifo<HeldBatch>();
  private readonly heldEvents = new Fifo<FencedEvent>();
  private identity: BroadcastOrigin;

  constructor(
    readonly id: NodeId,
    readonly lane: string,
    private readonly parts: InboxParts,
    private readonly service: ServiceReceiver,
  ) {
    this.identity = { id, zone: undefined };
  }

  get state(): InboxState {
    if (this.heldBatches.length > 0) return 'awaitingGossip';
    if (this.lacksEvents || this.heldEvents.length > 0) return 'awaitingDirect';
    return this.isOpen ? 'open' : 'complete';
  }

  /** Whether expected direct events have neither arrived nor been given up. */
  get lacksEvents(): boolean {
    return this.expected > Math.max(this.received, this.givenUp);
  }

  /** Whether the emitter's direct messages have announced events that are still to be delivered. */
  get hasAnnouncedEvents(): boolean {
    return this.isOpen || this.heldBatches.length > 0;
  }

  get origin(): BroadcastOrigin {
    const zone = this.identity.zone ?? (this.parts.engine.member(this.id) ?? this.parts.engine.peer(this.id))?.zone;
    if (zone !== this.identity.zone) this.identity = Object.freeze({ id: this.id, zone });
    return this.identity;
  }

  /** Continues where a released inbox of an emitter that has left had ended. */
  restore(sequence: number): void {
    this.received = sequence;
    this.delivered = sequence;
    this.hasFarewell = true;
  }

  expect(sequence: number): void {
    this.expected = Math.max(this.expected, sequence);
  }

  /** Publishes a gap once it has lasted from one tick to the next. It is normal for a fence to overtake its events briefly. */
  tick(): void {
    if (!this.isGapPublished && this.expectedAtTick > Math.max(this.received, this.givenUp)) this.publishGap('open');
    this.expectedAtTick = this.expected;
    this.release();
  }

  /** Requires that the message continues what has arrived, or that the emitter has nothing earlier. */
  addBatch(message: EventsMessage, arrival: Arrival, now: number): void {
    const { payloads } = message;
    const batch = { message, arrival, emittedAt: now - message.ageMs, bytes: payloads.length + HELD_BYTES };
    const lost = message.previous - Math.max(this.received, this.givenUp);
    if (message.last > this.received && !(message.flags & (Flag.farewell | Flag.tooLarge))) this.kept.add(batch);
    // If the emitter fails, the summary may be due while this batch is still held.
    if (message.count > 0) this.kept.recordArrival(message.topic, message.last, batch.emittedAt);
    this.received = Math.max(this.received, message.last);
    if (lost > 0) {
      // Held events may follow the lost ones, so the report cannot wait for the batch's turn.
      this.reportMissed('lost', lost);
      this.isMissedDue = true;
      this.publishGap('given_up', 'lost');
    } else if (this.isGapPublished && !this.lacksEvents) this.publishGap('closed');
    if (this.heldBytes === 0 && this.isDue(message)) return this.deliverBatch(batch);
    this.heldBatches.push({ ...batch, message: { ...message, payloads: new Uint8Array(payloads) } });
    this.heldBytes += payloads.length + HELD_BYTES;
    this.release();
  }

  addGossiped(event: BroadcastEvent): void {
    const { follows, offset } = this.fence;
    if (this.firstGossiped === undefined && event.sequence > this.gossipSkipped) {
      this.firstGossiped = { sequence: event.sequence, at: this.parts.engine.now };
      if (this.parts.isOrdered(this.lane)) this.parts.engine.expectFrom(this.id, event.sequence);
    }
    if (this.heldBytes === 0 && !this.mustWaitFor(follows)) return this.deliverGossiped(event, follows, offset);
    const copy = event.copy();
    this.heldEvents.push({ event: copy, follows, offset });
    this.heldBytes += copy.end + HELD_BYTES;
    this.release();
  }

  /** Gossiped events up to the sequence are not delivered any more. */
  skipGossip(sequence: number): void {
    if (this.parts.isOrdered(this.lane)) this.gossipSkipped = Math.max(this.gossipSkipped, sequence);
  }

  /** @param follows the direct event that gossiped events wait for from now on. */
  setFence(offset: number, follows: number): void {
    this.fence.offset = offset;
    this.fence.follows = Math.max(this.fence.follows, follows);
  }

  /** Whether the gossiped events up to `after` have been delivered or given up. */
  isDue({ after }: Pick<EventsMessage, 'after'>): boolean {
    if (after <= this.gossipDelivered || after <= this.gossipOvertaken || !this.parts.isOrdered(this.lane)) return true;
    const { engine } = this.parts;
    // An event that the engine has settled may still be in its queue.
    return engine.waitingEvents === 0 && engine.hasSettled(this.id, after);
  }

  /** Delivers the held messages whose predecessors have been delivered or given up. */
  release(isForced = false): void {
    for (;;) {
      const batch = this.heldBatches.peek();
      const held = this.heldEvents.peek();
      if (batch !== undefined && batch.message.after < (held?.event.sequence ?? Infinity)) {
        if (!isForced && !this.isDue(batch.message)) return;
        this.heldBatches.shift();
        this.heldBytes -= batch.message.payloads.length + HELD_BYTES;
        this.deliverBatch(batch);
      } else {
        // Direct events arrive in order. If a later one is here, those before the gossiped event will not come.
        if (held === undefined || (batch === undefined && this.mustWaitFor(held.follows))) return;
        this.heldEvents.shift();
        this.heldBytes -= held.event.end + HELD_BYTES;
        this.deliverGossiped(held.event, held.follows, held.offset);
      }
    }
  }

  /** Reports what has not arrived, and stops waiting for it. */
  giveUp(reason: MissedReason): void {
    if (this.lacksEvents || this.isOpen) this.publishGap('given_up', reason);
    const isReported =
      reason === 'delayed' && this.lacksEvents && !this.hasAnnouncedEvents && this.expected <= this.reportedLate;
    if (!isReported) this.reportMissed(reason, this.hasAnnouncedEvents ? undefined : this.expected - this.received);
    this.isMissedDue = true;
    this.isOpen = false;
    this.givenUp = this.expected;
    this.release(true);
  }

  /** Takes the emitter's warning. One `missed` stands for all that it had emitted by then, up to `last`. */
  reportOverdue(overdue: number, last: number): void {
    if (overdue <= Math.max(this.delivered, this.reportedLate)) return;
    this.reportedLate = Math.max(this.reportedLate, last);
    this.reportMissed('delayed');
  }

  /** @param count undefined if it is not known. */
  reportMissed(reason: MissedReason, count?: number): void {
    if (reason === 'lost') this.parts.engine.counters.drop('segment_lost', count ?? 1);
    this.parts.missed.add({ reason, origin: this.origin, count }, this.lane === APPLICATION_LANE ? null : this.lane);
  }

  private publishGap(state: GapTransition['state'], reason?: MissedReason): void {
    this.isGapPublished = state === 'open';
    const channel = channelNameOf(this.lane);
    this.parts.diagnostics.publish({ subject: 'gap', member: this.id, state, delivery: 'direct', reason, channel });
  }

  private mustWaitFor(sequence: number): boolean {
    return sequence > this.delivered && sequence > this.givenUp && this.parts.isOrdered(this.lane);
  }

  /** The application learns of a loss before it gets the events that follow it. */
  private raiseMissed(): void {
    this.isMissedDue = false;
    if (this.parts.isOrdered(this.lane)) this.parts.missed.raise();
  }

  private deliverBatch({ message, arrival }: HeldBatch): void {
    const { parts } = this;
    const { flags, topic, last, after, passes = after, count, payloads } = message;
    const { counters } = parts.engine;
    if (last > this.delivered) this.deliveries++;
    this.delivered = Math.max(this.delivered, last);
    if (after > this.gossipOvertaken) this.overtakeGossip(after);
    if (count === 0) return;
    if (flags & Flag.tooLarge || (count === 1 && isTooLong(topic, payloads, parts.settings.maxMessageBytes))) {
      counters.drop('message_refused');
      return this.reportMissed('too_large', count);
    }
    const meetsGossip = passes > this.gossipSkipped || passes < this.gossipDelivered;
    if (meetsGossip && !this.passGossip(message, passes)) return;
    this.hasPassedQueued = passes === QUEUED;
    if (this.isMissedDue) this.raiseMissed();
    if (topic.service !== undefined) return this.deliverForService(topic, last, payloads.subarray(LENGTH_BYTES));
    counters.countDelivered(count);
    // Sequences must ascend, even if queued gossip has used more of them than the emitter left free.
    const isLow = last < this.lastSequence + count && passes === after && parts.isOrdered(this.lane);
    this.lastSequence = isLow ? this.lastSequence + count : last;
    this.deliverPayloads(payloads, count, this.lastSequence, arrival);
  }

  private overtakeGossip(after: number): void {
    this.isMissedDue ||= after > this.gossipDelivered;
    if (this.parts.isOrdered(this.lane)) this.gossipOvertaken = after;
  }

  /** Skips the gossiped events that a batch passes. Returns false instead if a later one has been delivered. */
  private passGossip({ topic, last, count }: EventsMessage, passes: number): boolean {
    const isAfterLaterGossip = passes === QUEUED ? last <= this.followedByGossip : passes < this.gossipDelivered;
    // An event for a service is exempt, because it may have waited since before this node started.
    const isTooLate = isAfterLaterGossip && topic.service === undefined && this.parts.isOrdered(this.lane);
    // No `missed`: either the events were never promised to this node, or they were reported when the fence timed out.
    if (isTooLate) this.parts.engine.counters.countTooLate(count);
    else if (passes !== QUEUED) this.skipGossip(passes);
    return !isTooLate;
  }

  private deliverPayloads(payloads: Uint8Array, count: number, last: number, { hops, receivedFrom }: Arrival): void {
    const { parts, lane, origin } = this;
    let end = 0;
    for (let sequence = last - count + 1; sequence <= last; sequence++) {
      const start = end + LENGTH_BYTES;
      end = start + readUint(payloads, end, LENGTH_BYTES);
      const event = new BroadcastEvent(origin, sequence, hops, receivedFrom, payloads, start, end);
      parts.listenerBacklogs.deliver(lane, event);
    }
  }

  /** An empty body stands for an event that the emitter has given up. */
  private deliverForService({ pattern }: Topic, sequence: number, body: Uint8Array): void {
    if (body.length > 0) return this.service.receive(this.id, sequence, body);
    if (!this.service.handles(pattern)) return;
    this.reportMissed('lost', 1);
    this.isMissedDue = true;
  }

  private deliverGossiped(event: BroadcastEvent, follows: number, offset: number): void {
    const { parts, lane } = this;
    if (event.sequence <= this.gossipOvertaken) return parts.engine.counters.countTooLate(1);
    if (event.sequence <= this.gossipSkipped) return;
    this.followedByGossip = follows;
    this.gossipDelivered = Math.max(this.gossipDelivered, event.sequence);
    if (parts.isOrdered(lane)) this.deliveries++;
    if (this.isMissedDue) this.raiseMissed();
    // Sequences must ascend, even if the fence with the right offset was lost.
    const isLow = event.sequence + offset <= this.lastSequence && parts.isOrdered(lane) && !this.hasPassedQueued;
    const sequence = isLow ? this.lastSequence + 1 : event.sequence + offset;
    this.lastSequence = sequence;
    if (sequence === event.sequence) return parts.listenerBacklogs.deliver(lane, event);
    const { origin, hops, receivedFrom, bytes, start, end } = event;
    parts.listenerBacklogs.deliver(lane, new BroadcastEvent(origin, sequence, hops, receivedFrom, bytes, start, end));
  }
}

import {
  BroadcastEvent,
  type BroadcastMeta,
  type BroadcastOrigin,
  Fifo,
  type MissedReason,
  type NodeId,
  readUint,
} from '../../../engine/index.js';
import { APPLICATION_LANE } from '../../directory/interest.js';
import { type EventsMessage, Flag, QUEUED } from '../messages/direct-messages.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import { isTooLong, LENGTH_BYTES } from '../log/batch.js';
import { Positions, type Topic } from '../log/topic.js';
import type { ServiceReceiver } from './service-receiver.js';

/** Estimated memory of a held message besides its payload. */
const HELD_BYTES = 256;

/** The latest batches that are kept for other listeners, bytes. */
const KEPT_BYTES = 65_536;
const SMALL_BUFFER_BYTES = 2_048;

/** How a message came. */
export type Arrival = Pick<BroadcastMeta, 'hops' | 'receivedFrom'>;

interface HeldBatch {
  readonly message: EventsMessage;
  readonly arrival: Arrival;
  readonly emittedAt: number;
  /** What it counts towards `KEPT_BYTES`. */
  bytes: number;
}

/** A gossiped event, with what the last fence before it said. */
interface HeldEvent {
  readonly event: BroadcastEvent;
  readonly follows: number;
  readonly offset: number;
}

/** Merges what one emitter sends in one lane, directly and by gossip, into the order of emission. */
export class Inbox {
  /** The direct events up to these sequences have arrived, and have been delivered. */
  received = 0;
  delivered = 0;
  /** The highest direct sequence that is known to be meant for this node, and the highest that was reported as missed. */
  owed = 0;
  private excused = 0;
  /** Whether the emitter may be holding events back. */
  isOpen = false;
  /** Memory of the held messages. */
  bytes = 0;
  /** What this node has got, for the other listeners if the emitter fails. */
  positions = new Positions();
  readonly kept = new Fifo<HeldBatch>();
  private keptBytes = 0;
  /** Rises whenever something is delivered. */
  steps = 0;
  /** From the last fence: the direct sequence that later gossiped events follow, and what raises their sequences. */
  private follows = 0;
  private offset = 0;
  /** The last gossiped event that was delivered, and the last that may no longer be, by their own sequences. */
  private gossiped = 0;
  private overtaken = 0;
  /** Direct events have passed the unwanted gossiped ones up to this sequence, and perhaps some that were still queued. */
  private passed = 0;
  private hasPassedQueued = false;
  /** The direct sequence that the last delivered gossiped event followed. */
  private followed = 0;
  /** The first gossiped event that has arrived. */
  firstGossiped: { readonly sequence: number; readonly at: number } | undefined;
  private lastSequence = 0;
  private isReportDue = false;
  private readonly batches = new Fifo<HeldBatch>();
  private readonly events = new Fifo<HeldEvent>();
  private identity: BroadcastOrigin;

  constructor(
    readonly id: NodeId,
    readonly lane: string,
    private readonly parts: DeliveryParts,
    private readonly service: ServiceReceiver,
  ) {
    this.identity = { id, zone: undefined };
  }

  get isOwed(): boolean {
    return this.owed > Math.max(this.received, this.excused);
  }

  get isHoldingBatches(): boolean {
    return this.batches.length > 0;
  }

  /** Requires that the message continues what has arrived, or starts over. */
  addBatch(message: EventsMessage, arrival: Arrival, now: number): void {
    const { payloads } = message;
    const batch = { message, arrival, emittedAt: now - message.ageMs, bytes: payloads.length + HELD_BYTES };
    const lost = message.previous - Math.max(this.received, this.excused);
    // Held events may follow the lost ones, so the report cannot wait for the batch's turn.
    if (lost > 0) this.report('lost', lost);
    this.isReportDue ||= lost > 0;
    if (message.last > this.received && !(message.flags & (Flag.farewell | Flag.tooLarge))) this.keep(batch);
    this.received = Math.max(this.received, message.last);
    if (this.bytes === 0 && this.isDue(message)) return this.deliverBatch(batch);
    this.batches.push({ ...batch, message: { ...message, payloads: new Uint8Array(payloads) } });
    this.bytes += payloads.length + HELD_BYTES;
    this.release();
  }

  addGossiped(event: BroadcastEvent): void {
    const { follows, offset } = this;
    if (this.firstGossiped === undefined && event.sequence > this.passed) {
      this.firstGossiped = { sequence: event.sequence, at: this.parts.engine.now };
      if (this.parts.isOrdered(this.lane)) this.parts.engine.expectFrom(this.id, event.sequence);
    }
    if (this.bytes === 0 && !this.mustWaitFor(follows)) return this.deliverGossiped(event, follows, offset);
    const { origin, sequence, hops, receivedFrom, payload } = event;
    const copy = new BroadcastEvent(origin, sequence, hops, receivedFrom, payload.slice(), 0, payload.length);
    this.events.push({ event: copy, follows, offset });
    this.bytes += payload.length + HELD_BYTES;
    this.release();
  }

  /** Gossiped events up to the sequence are not delivered any more. */
  skipGossip(sequence: number): void {
    if (this.parts.isOrdered(this.lane)) this.passed = Math.max(this.passed, sequence);
  }

  /** The gossiped events from now on follow the direct ones that are owed. */
  fence(offset: number, owed: number): void {
    this.offset = offset;
    this.follows = Math.max(this.follows, owed);
  }

  /** Delivers the held messages whose predecessors have been delivered or given up. */
  release(isForced = false): void {
    const { batches, events } = this;
    for (;;) {
      const [batch, held] = [batches.peek(), events.peek()];
      const isBatchNext = batch !== undefined && batch.message.after < (held?.event.sequence ?? Infinity);
      if (isBatchNext && (isForced || this.isDue(batch.message))) {
        this.bytes -= batches.shift()!.message.payloads.length + HELD_BYTES;
        this.deliverBatch(batch);
      } else if (!isBatchNext && held !== undefined && (batch !== undefined || !this.mustWaitFor(held.follows))) {
        this.bytes -= events.shift()!.event.end + HELD_BYTES;
        this.deliverGossiped(held.event, held.follows, held.offset);
      } else return;
    }
  }

  /** Reports what has not arrived, and stops waiting for it. */
  giveUp(reason: MissedReason): void {
    const isCounted = !this.isOpen && this.batches.length === 0;
    this.report(reason, isCounted ? this.owed - this.received : undefined);
    this.isReportDue = true;
    this.isOpen = false;
    this.excused = this.owed;
    this.release(true);
  }

  report(reason: MissedReason, count?: number): void {
    if (reason === 'lost') this.parts.engine.context.counters.drop('segment_lost', count ?? 1);
    this.parts.missed.add({ reason, origin: this.origin, count }, this.lane === APPLICATION_LANE ? null : this.lane);
  }

  /** Frees what was kept for the other listeners. */
  forgetKept(): void {
    this.positions = new Positions();
    this.kept.clear();
    this.keptBytes = 0;
  }

  private keep(batch: HeldBatch): void {
    const { kept } = this;
    const { payloads } = batch.message;
    if (batch.bytes > KEPT_BYTES) return;
    // A view keeps its whole buffer in memory. A small buffer is counted, which is cheaper than a copy.
    const { byteLength } = payloads.buffer;
    if (byteLength <= SMALL_BUFFER_BYTES) batch.bytes = Math.max(batch.bytes, byteLength / 4);
    const isCopied = byteLength > 4 * batch.bytes;
    kept.push(isCopied ? { ...batch, message: { ...batch.message, payloads: Buffer.from(payloads) } } : batch);
    this.keptBytes += batch.bytes;
    while (this.keptBytes > KEPT_BYTES) this.keptBytes -= kept.shift()!.bytes;
  }

  get origin(): BroadcastOrigin {
    const zone = this.identity.zone ?? (this.parts.engine.member(this.id) ?? this.parts.engine.peer(this.id))?.zone;
    if (zone !== this.identity.zone) this.identity = Object.freeze({ id: this.id, zone });
    return this.identity;
  }

  private mustWaitFor(sequence: number): boolean {
    return sequence > this.delivered && sequence > this.excused && this.parts.isOrdered(this.lane);
  }

  /** Whether the gossiped events before the message are done with. The engine's queue may still hold one. */
  isDue({ after }: Pick<EventsMessage, 'after'>): boolean {
    if (after <= this.gossiped || after <= this.overtaken || !this.parts.isOrdered(this.lane)) return true;
    const { engine } = this.parts;
    return engine.waitingEvents === 0 && engine.hasSettled(this.id, after);
  }

  /** A loss is reported before the events that follow it. */
  private raiseMissed(): void {
    this.isReportDue = false;
    if (this.parts.isOrdered(this.lane)) this.parts.missed.raise();
  }

  private deliverBatch({ message, arrival, emittedAt }: HeldBatch): void {
    const { parts, lane } = this;
    const { flags, topic, last, after, passes = after, count, payloads } = message;
    const { counters } = parts.engine.context;
    const isOrdered = parts.isOrdered(lane);
    if (last > this.delivered) this.steps++;
    this.delivered = Math.max(this.delivered, last);
    this.isReportDue ||= after > Math.max(this.gossiped, this.overtaken);
    if (isOrdered) this.overtaken = Math.max(this.overtaken, after);
    if (count === 0) return;
    this.positions.record(topic, last, emittedAt);
    if (flags & Flag.tooLarge || (count === 1 && isTooLong(topic, payloads, parts.settings.maxMessageBytes))) {
      counters.drop('message_refused');
      return this.report('too_large', count);
    }
    // Had it been promised to this node, the fence would have held the later event, or a loss been reported.
    const isLate = passes === QUEUED ? last <= this.followed : passes < this.gossiped;
    // An event that has waited for its service may be older than this node.
    if (isOrdered && isLate && topic.service === undefined) return void (counters.eventsTooLate += count);
    this.hasPassedQueued = passes === QUEUED;
    if (!this.hasPassedQueued) this.skipGossip(passes);
    if (this.isReportDue) this.raiseMissed();
    if (topic.service !== undefined) return this.deliverForService(topic, last, payloads.subarray(LENGTH_BYTES));
    const { origin } = this;
    const { hops, receivedFrom } = arrival;
    counters.broadcastsDelivered += count;
    // Queued gossip may have used more sequences than were left free for it.
    const end = (this.lastSequence = isOrdered && passes === after ? Math.max(last, this.lastSequence + count) : last);
    for (let sequence = end - count + 1, at = 0; sequence <= end; sequence++) {
      const start = at + LENGTH_BYTES;
      at = start + readUint(payloads, at, LENGTH_BYTES);
      parts.deliver(lane, new BroadcastEvent(origin, sequence, hops, receivedFrom, payloads, start, at));
    }
  }

  private deliverForService({ pattern }: Topic, sequence: number, body: Uint8Array): void {
    if (body.length > 0) return this.service.receive(this.id, sequence, body);
    if (!this.service.handles(pattern)) return;
    this.report('lost', 1);
    this.isReportDue = true;
  }

  private deliverGossiped(event: BroadcastEvent, follows: number, offset: number): void {
    const { parts, lane } = this;
    if (event.sequence <= this.overtaken) return void parts.engine.context.counters.eventsTooLate++;
    if (event.sequence <= this.passed) return;
    this.followed = follows;
    this.gossiped = Math.max(this.gossiped, event.sequence);
    this.steps++;
    if (this.isReportDue) this.raiseMissed();
    // Without the fence, which may have been lost, the sequence must still ascend.
    const isLow = event.sequence + offset <= this.lastSequence && parts.isOrdered(lane) && !this.hasPassedQueued;
    const sequence = (this.lastSequence = isLow ? this.lastSequence + 1 : event.sequence + offset);
    if (sequence === event.sequence) return parts.deliver(lane, event);
    const { origin, hops, receivedFrom, bytes, start, end } = event;
    parts.deliver(lane, new BroadcastEvent(origin, sequence, hops, receivedFrom, bytes, start, end));
  }
}

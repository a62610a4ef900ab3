import { Fifo, type NodeId } from '../../../engine/index.js';
import { runInCleanContext } from '../../base/async-context.js';
import type { TimeSlice } from './time-slice.js';

/**
 * Requests would time out behind a burst, so they pass one that has all of these. It is too large to have been in flight
 * at once, and has waited longer than the backlog of a sender that awaits its emits.
 */
const BURST_EVENTS = 128;
const BURST_BYTES = 262_144;
const BURST_WAIT_MS = 2_000;

/** A message's place among those of its sender. */
export interface Place {
  readonly start: () => void;
  /** Undefined for an event or a notification. The others can pass a burst of events. */
  readonly kind?: 'request' | 'one-way' | 'reply' | undefined;
  /** When it arrived, on the node's clock. Undefined for a notification, which a shutdown does not wait for. */
  readonly since?: number;
  /** The payload of another member's event. */
  readonly bytes?: number;
  /** Says whether `concurrency` may hold it back too. */
  readonly handlers?: { readonly isLimited: boolean } | undefined;
}

interface SenderQueueHost {
  readonly slice: TimeSlice;
  now(): number;
  onEmpty(): void;
}

/** What one sender's messages do when their turn comes, in order of arrival. */
export class SenderQueue {
  debtMs = 0;
  /** When its last message other than a reply arrived. */
  lastArrivalAt = -Infinity;
  private readonly events = new Fifo<Place>();
  /** Each follows that many events, counted from the queue's creation. */
  private readonly messages = new Fifo<{ readonly place: Place; readonly follows: number }>();
  private startedEvents = 0;
  /** Of all its events so far. */
  private eventBytes = 0;
  /** One-way messages run here, so they take turns with the burst that they pass. */
  private wasOneWayLast = false;

  constructor(
    readonly sender: NodeId,
    readonly lane: string,
    private readonly host: SenderQueueHost,
  ) {}

  get length(): number {
    return this.events.length + this.messages.length;
  }

  get waitingSince(): number | undefined {
    const messageSince = this.messages.peek()?.place.since;
    for (let i = 0; i < this.events.length; i++) {
      const { handlers, since } = this.events.at(i)!;
      if (since !== undefined && !handlers?.isLimited) return Math.min(since, messageSince ?? Infinity);
    }
    return messageSince;
  }

  push(place: Place): void {
    if (place.kind === undefined) this.events.push(place);
    else this.messages.push({ place, follows: this.startedEvents + this.events.length });
    this.eventBytes += place.bytes ?? 0;
    if (place.kind !== 'reply') this.lastArrivalAt = place.since ?? this.lastArrivalAt;
  }

  startNext(): boolean {
    // A reply also waits until the methods of earlier event handlers have been called.
    const isReply = this.messages.peek()?.place.kind === 'reply' && this.isMessageNext();
    const mustPause = isReply && this.host.slice.awaitEventHandlers();
    if (!mustPause) this.startFirst();
    return this.length > 0;
  }

  startFirst(): void {
    if (this.length === 0) return;
    const isMessage = this.isMessageNext();
    const place = isMessage ? this.messages.shift()!.place : this.events.shift()!;
    if (!isMessage) this.startedEvents++;
    this.wasOneWayLast = place.kind === 'one-way';
    runInCleanContext(place.start);
    if (this.length === 0) this.host.onEmpty();
  }

  private isMessageNext(): boolean {
    const message = this.messages.peek();
    if (message === undefined) return false;
    const eventsAhead = message.follows - this.startedEvents;
    if (eventsAhead <= 0) return true;
    if (this.wasOneWayLast || eventsAhead <= BURST_EVENTS || this.eventBytes <= BURST_BYTES) return false;
    return this.host.now() - (this.events.peek()!.since ?? Infinity) >= BURST_WAIT_MS;
  }
}

import { FRAGMENT_BYTES, writeUint } from '../../../engine/index.js';
import { allocateKept, copyKept } from '../../base/kept-bytes.js';
import { NO_BYTES } from '../../messaging/messages.js';
import { type Batch, LENGTH_BYTES } from './batch.js';
import type { EventLog } from './event-log.js';
import type { Lane } from './lane.js';
import type { ServiceEntry } from './service-entry.js';
import type { Topic } from './topic.js';

/** With a usual header, a batch needs no fragments. Its handlers run without a pause for promise callbacks. */
const MAX_BYTES = FRAGMENT_BYTES - 128;
const MAX_EVENTS = 64;

/** No listener's limit is below this, so an event that may exceed one stays alone. */
const MAX_SHARED_BYTES = 1_024;

/** An event's topic, and who gets it. */
export interface Target<Audience> {
  readonly topic: Topic;
  readonly audience: Audience;
  /** The pattern that queue groups match. Undefined if no group can get the event. */
  readonly groupPattern: string | undefined;
}

/** Owns the events that have not left yet. Gathers them in a batch, which goes to its listeners and the log once sealed. */
export class Batcher<Audience extends { readonly lane: Lane }> {
  private open: Batch | undefined;
  private audience: Audience | undefined;
  private page: Uint8Array;
  private length = 0;

  /** @param send is given each batch that is not gossiped. */
  constructor(
    private readonly log: EventLog,
    private readonly clock: { now(): number },
    private readonly send: (batch: Batch, audience: Audience) => void,
  ) {
    this.page = log.pages.take(MAX_BYTES);
  }

  /** The number of events in the open batch. */
  get count(): number {
    return this.open?.count ?? 0;
  }

  /** Who gets the open batch, if there is one. */
  get pendingAudience(): Audience | undefined {
    return this.open && this.audience;
  }

  /** Copies the payload into the open batch. @param sequence 0 for a gossiped event. */
  add(to: Target<Audience>, payload: Uint8Array, sequence: number): void {
    if (payload.length > MAX_SHARED_BYTES) return this.addAlone(to, payload, sequence);
    const { topic, audience } = to;
    const size = LENGTH_BYTES + payload.length;
    if (!this.continues(to, sequence) || this.length + size > MAX_BYTES) this.seal();
    if (this.open === undefined) this.open = this.create(to, sequence, this.page);
    else this.takeGroupSequence(to);
    const batch = this.open;
    if (topic !== batch.topic) batch.topics ??= Array<Topic>(batch.count).fill(batch.topic);
    batch.topics?.push(topic);
    batch.topic = topic;
    batch.last = sequence;
    writeEvent(this.page, this.length, payload);
    this.length += size;
    this.audience = audience;
    batch.count++;
    if (batch.count === MAX_EVENTS) this.seal();
  }

  /** Like `add()`, but the event has a batch of its own, which is sealed at once. */
  addAlone(to: Target<Audience>, payload: Uint8Array, sequence: number, entry?: ServiceEntry): void {
    this.seal();
    const size = LENGTH_BYTES + payload.length;
    const page = payload.length > MAX_SHARED_BYTES && entry === undefined ? this.log.pages.take(size) : undefined;
    const batch = this.create(to, sequence, page, entry);
    batch.payloads = page?.subarray(0, size) ?? allocateKept(size);
    batch.count = 1;
    writeEvent(batch.payloads, 0, payload);
    this.pass(batch, to.audience);
  }

  /** Ends the open batch, if there is one. */
  seal(): void {
    const { open: batch, length } = this;
    if (batch === undefined) return;
    this.open = undefined;
    this.length = 0;
    batch.payloads = this.page.subarray(0, length);
    if (2 * length < MAX_BYTES) {
      // A short batch is copied, so that the page can be used again.
      batch.payloads = copyKept(batch.payloads);
      batch.page = undefined;
    } else this.page = this.log.pages.take(MAX_BYTES);
    this.pass(batch, this.audience!);
  }

  /** Whether the event directly follows the open batch, both for its listeners and for queue groups. */
  private continues({ audience, topic, groupPattern: pattern }: Target<Audience>, sequence: number): boolean {
    const { open } = this;
    if (open === undefined || audience !== this.audience || sequence !== (open.last && open.last + 1)) return false;
    const groupSequence = pattern === undefined ? 0 : this.log.groupSequence + 1;
    const followsForGroups = groupSequence === (open.groupSequence && open.groupSequence + open.count);
    return followsForGroups && open.groupPattern === (pattern === topic.pattern ? undefined : pattern);
  }

  /** Numbers the event for queue groups. 0 if they do not get it. */
  private takeGroupSequence({ groupPattern }: Target<Audience>): number {
    return groupPattern === undefined ? 0 : ++this.log.groupSequence;
  }

  private create(to: Target<Audience>, sequence: number, page: Uint8Array | undefined, entry?: ServiceEntry): Batch {
    const { topic, audience, groupPattern } = to;
    return {
      topic,
      topics: undefined,
      last: sequence,
      groupSequence: this.takeGroupSequence(to),
      groupPattern: groupPattern === topic.pattern ? undefined : groupPattern,
      count: 0,
      payloads: NO_BYTES,
      at: Infinity,
      after: audience.lane.gossiped,
      broadcastSequence: sequence - audience.lane.offset,
      holders: 0,
      unsent: 0,
      // The loss of an event for one service is reported as that of a group's event, and not of a broadcast.
      isSettled: entry !== undefined,
      isDropped: false,
      page,
      entry,
    };
  }

  private pass(batch: Batch, audience: Audience): void {
    // The engine's time may be from before the emit. A listener that started in between would never get the events.
    batch.at = this.clock.now();
    if (batch.last > 0) this.send(batch, audience);
    // Only now, because a small log frees the page of a batch that no backlog holds.
    this.log.add(batch);
  }
}

function writeEvent(target: Uint8Array, at: number, payload: Uint8Array): void {
  writeUint(target, at, LENGTH_BYTES, payload.length);
  target.set(payload, at + LENGTH_BYTES);
}

import { FRAGMENT_BYTES, writeUint } from '../../../engine/index.js';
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

/** Gathers the events of one turn in batches, and appends those to the log. */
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

  /**
   * Copies the payload.
   * @param sequence 0 for a gossiped event.
   * @param pattern the pattern that queue groups match, if the event is for them too.
   */
  add(audience: Audience, topic: Topic, payload: Uint8Array, sequence: number, pattern: string | undefined): void {
    const size = LENGTH_BYTES + payload.length;
    const isAlone = payload.length > MAX_SHARED_BYTES;
    const groupPattern = pattern === topic.pattern ? undefined : pattern;
    if (pattern !== undefined) this.log.groupSequence++;
    const groupSequence = pattern === undefined ? 0 : this.log.groupSequence;
    const { open } = this;
    const continues =
      open !== undefined &&
      audience === this.audience &&
      sequence === (open.last && open.last + 1) &&
      groupSequence === (open.groupSequence && open.groupSequence + open.count) &&
      groupPattern === open.groupPattern;
    if (!continues || isAlone || this.length + size > MAX_BYTES) this.sendPending();
    const page = isAlone ? this.log.pages.take(size) : this.page;
    this.open ??= {
      topic,
      topics: undefined,
      last: 0,
      groupSequence,
      groupPattern,
      count: 0,
      payloads: page,
      at: Infinity,
      after: audience.lane.gossiped,
      broadcastSequence: sequence - audience.lane.offset,
      holders: 0,
      unsent: 0,
      isSettled: false,
      isDropped: false,
      page,
      entry: undefined,
    };
    const batch = this.open;
    if (topic !== batch.topic) batch.topics ??= Array<Topic>(batch.count).fill(batch.topic);
    batch.topics?.push(topic);
    batch.topic = topic;
    batch.last = sequence;
    writeUint(page, this.length, LENGTH_BYTES, payload.length);
    page.set(payload, this.length + LENGTH_BYTES);
    this.length += size;
    this.audience = audience;
    batch.count++;
    if (batch.count === MAX_EVENTS || isAlone) this.sendPending();
  }

  /** Copies the body into a batch of its own. */
  addForService(
    audience: Audience,
    topic: Topic,
    body: Uint8Array,
    sequence: number,
    entry: ServiceEntry,
    now: number,
  ): void {
    this.sendPending();
    const payloads = Buffer.allocUnsafe(LENGTH_BYTES + body.length);
    writeUint(payloads, 0, LENGTH_BYTES, body.length);
    payloads.set(body, LENGTH_BYTES);
    const batch: Batch = {
      topic,
      topics: undefined,
      last: sequence,
      groupSequence: 0,
      groupPattern: undefined,
      count: 1,
      payloads,
      at: now,
      after: audience.lane.gossiped,
      broadcastSequence: sequence - audience.lane.offset,
      holders: 0,
      unsent: 0,
      // Its loss is reported as that of a group's event, and not of a broadcast.
      isSettled: true,
      isDropped: false,
      page: undefined,
      entry,
    };
    this.send(batch, audience);
    this.log.add(batch);
  }

  /** Seals the open batch. */
  sendPending(): void {
    const { open: batch, length } = this;
    if (batch === undefined) return;
    this.open = undefined;
    this.length = 0;
    // The engine's time may be from before the emit. A listener that started in between would never get the events.
    batch.at = this.clock.now();
    batch.payloads = batch.payloads.subarray(0, length);
    if (batch.page === this.page) {
      if (2 * length < MAX_BYTES) {
        // A short batch is copied, so that the page can be used again.
        batch.payloads = Buffer.from(batch.payloads);
        batch.page = undefined;
      } else this.page = this.log.pages.take(MAX_BYTES);
    }
    if (batch.last > 0) this.send(batch, this.audience!);
    // Only now, because a small log frees the page of a batch that no backlog holds.
    this.log.add(batch);
  }
}

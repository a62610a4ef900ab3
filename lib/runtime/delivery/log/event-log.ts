import { Fifo, put, Timer } from '../../../engine/index.js';
import type { NodeSettings } from '../../config/node-settings.js';
import { APPLICATION_LANE } from '../../routing/directory/interest.js';
import { EVENT_LANE } from '../../messaging/group-messages.js';
import type { Scheduler } from '../../messaging/scheduler.js';
import { ENTRY_BYTES } from '../../messaging/pump/broadcast-queue.js';
import { type Batch, forEachTopic, splitBatch } from './batch.js';
import { DiscardedEvents } from './discarded-events.js';
import { Lane } from './lane.js';
import { PagePool } from './page-pool.js';

/** Estimated memory of a batch besides its payloads, of each further topic in it, and of a `ServiceEntry`. */
const BATCH_OVERHEAD_BYTES = 256;
const TOPIC_BYTES = 64;
const ENTRY_OVERHEAD_BYTES = 256;

/** Keeps this node's recent events for listeners and groups that it learns of late, and counts those that backlogs hold. */
export class EventLog {
  readonly lanes = new Map<string, Lane>();
  readonly pages = new PagePool();
  /** The last sequence of an event for queue groups, and those of them that have left the log. */
  groupSequence = 0;
  readonly discarded = new DiscardedEvents();
  /** The events that some listener has not been sent yet, and their payload bytes. */
  waiting = 0;
  private waitingBytes = 0;
  /** Events that no listener has confirmed yet. */
  unconfirmed = 0;
  /** While this holds, no event expires by its age. */
  isKept = (_now: number): boolean => false;
  private bytes = 0;
  private readonly batches = new Fifo<Batch>();
  private readonly expiryTimer = new Timer(now => this.expire(now));

  constructor(
    private readonly limits: NodeSettings['repairCache'],
    private readonly scheduler: Scheduler,
    private readonly onUndelivered: (count: number) => void,
  ) {}

  /** What the waiting events count towards `maxSendQueueBytes`. */
  get waitingMemory(): number {
    return this.waitingBytes + this.waiting * ENTRY_BYTES;
  }

  laneOf(name: string): Lane {
    // The application's events share a unicast lane with those for queue groups, which keeps them all in order.
    const unicastLane = name === APPLICATION_LANE ? EVENT_LANE : EVENT_LANE - 1 - this.lanes.size;
    return this.lanes.get(name) ?? put(this.lanes, name, new Lane(name, unicastLane));
  }

  add(batch: Batch): void {
    this.batches.push(batch);
    this.bytes += memoryOf(batch);
    while (this.bytes > this.limits.maxBytes) this.evict();
    this.scheduler.after(this.expiryTimer, this.limits.maxAgeMs);
  }

  filter(test: (batch: Batch) => boolean): Batch[] {
    return this.batches.toArray().filter(test);
  }

  /** Removes gossiped events by their ascending sequences for queue groups, so that no group catches up on them. */
  withdraw(sequences: ReadonlySet<number>): void {
    const [first = Infinity] = sequences;
    const batches = this.batches.toArray();
    this.batches.clear();
    this.bytes = 0;
    for (const batch of batches) {
      const events = batch.groupSequence + batch.count > first ? splitBatch({ ...batch, page: undefined }) : [];
      const kept = events.filter(({ groupSequence }) => !sequences.has(groupSequence));
      for (const each of kept.length === events.length ? [batch] : kept) this.add(each);
    }
  }

  /** A backlog has taken the batch. */
  hold(batch: Batch): void {
    if (batch.holders === 0 && !batch.isSettled) this.unconfirmed += batch.count;
    batch.holders++;
    this.countUnsent(batch, 1);
  }

  countUnsent(batch: Batch, sign: 1 | -1): void {
    const wasWaiting = batch.unsent > 0;
    batch.unsent += sign;
    if (wasWaiting && batch.unsent > 0) return;
    this.waiting += sign * batch.count;
    this.waitingBytes += sign * batch.payloads.length;
  }

  /** A backlog has let go of the batch. `unwanted`: its listener has left, or stopped listening. */
  release(batch: Batch, outcome: 'confirmed' | 'unwanted' | 'dropped'): void {
    batch.holders--;
    batch.isDropped ||= outcome === 'dropped';
    if (outcome !== 'confirmed') batch.page = undefined;
    if (batch.isSettled || (outcome !== 'confirmed' && batch.holders > 0)) return;
    this.settle(batch);
    if (batch.isDropped && outcome !== 'confirmed') this.onUndelivered(batch.count);
  }

  /** Requires that a backlog holds the batch, or just did. */
  settle(batch: Batch): void {
    if (!batch.isSettled) this.unconfirmed -= batch.count;
    batch.isSettled = true;
  }

  private expire(now: number): void {
    const maxAgeMs = this.isKept(now) ? Infinity : this.limits.maxAgeMs;
    while (now - (this.batches.peek()?.at ?? now) >= maxAgeMs) this.evict();
    if (this.batches.length > 0) return this.scheduler.after(this.expiryTimer, this.limits.maxAgeMs / 16);
    this.batches.clear();
    this.pages.clear();
    for (const lane of this.lanes.values()) for (const table of [lane.positions, lane.expired]) table.compact();
  }

  private evict(): void {
    const batch = this.batches.shift()!;
    if (batch.page !== undefined && batch.holders === 0) this.pages.give(batch.page);
    this.bytes -= memoryOf(batch);
    const lane = this.laneOf(batch.topic.lane);
    lane.lastExpired = Math.max(lane.lastExpired, batch.last);
    forEachTopic(batch, (topic, last, count) => {
      if (batch.last > 0) lane.expired.record(topic, last, batch.at);
      if (batch.groupSequence > 0) this.discarded.add(batch.groupPattern ?? topic.pattern!, batch.at, count);
    });
  }
}

function memoryOf({ payloads, topics, entry }: Batch): number {
  const overhead = BATCH_OVERHEAD_BYTES + (entry === undefined ? 0 : ENTRY_OVERHEAD_BYTES);
  return payloads.length + overhead + TOPIC_BYTES * (topics?.length ?? 0);
}

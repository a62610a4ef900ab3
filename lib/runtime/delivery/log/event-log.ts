import { Fifo } from '../../../engine/index.js';
import type { NodeSettings } from '../../config/node-settings.js';
import { ENTRY_BYTES } from '../../pump/broadcast-queue.js';
import { Positions, Topic } from './topic.js';

/** Estimated memory of a batch besides its payloads. */
const BATCH_BYTES = 256;

const MAX_FREE_PAGES = 16;

/** The last gossiped event of a lane for each zone, by the sequence of its last segment. */
export interface Gossiped {
  readonly everywhere: number;
  readonly byZone: ReadonlyMap<string, number>;
}

/** Consecutive events of one topic. All its listeners share it. */
export interface Batch {
  readonly topic: Topic;
  readonly last: number;
  readonly count: number;
  readonly payloads: Uint8Array;
  /** When it was emitted, monotonic ms. */
  readonly at: number;
  readonly after: Gossiped;
  /** The backlogs that hold it, and those of them that have not sent it yet. */
  holders: number;
  unsent: number;
  /** Whether a listener has confirmed it, or it was counted as undelivered. */
  isSettled: boolean;
  /** The memory of its payloads, if a later batch may reuse that. Unset when a unicast queue might outlast the backlogs. */
  page: Uint8Array | undefined;
}

/** This node's own events of one lane. */
export class Lane {
  /** Stands for the lane in messages without events. */
  readonly topic: Topic;
  /** How many events were sent directly. A gossiped event's sequence is raised by it, so that all of them ascend. */
  offset = 0;
  /** Sequence of the last batch. */
  last = 0;
  gossiped: Gossiped = { everywhere: 0, byZone: new Map() };
  gossipedAt = -Infinity;
  /** The direct events up to this sequence were announced in the broadcast stream. */
  fenced = 0;
  isFenceDue = false;
  readonly positions = new Positions();
  /** The same for the batches that have left the log. */
  readonly expired = new Positions();

  constructor(
    readonly name: string,
    readonly unicastLane: number,
  ) {
    this.topic = new Topic(name);
  }

  recordGossip(zones: readonly string[] | undefined, sequence: number, now: number): void {
    const { everywhere, byZone } = this.gossiped;
    this.gossipedAt = now;
    if (zones === undefined) this.gossiped = { everywhere: sequence, byZone: byZone.size > 0 ? new Map() : byZone };
    else this.gossiped = { everywhere, byZone: new Map([...byZone, ...zones.map(zone => [zone, sequence] as const)]) };
  }
}

/** Keeps this node's recent batches for listeners that it learns of late, and counts those that backlogs hold. */
export class EventLog {
  /** The events that some listener has not been sent yet, and their payload bytes. */
  waiting = 0;
  private waitingBytes = 0;
  /** Events that no listener has confirmed yet. */
  unconfirmed = 0;
  private bytes = 0;
  private readonly batches = new Fifo<Batch>();
  private readonly freePages: Uint8Array[] = [];

  constructor(
    private readonly limits: NodeSettings['repairCache'],
    private readonly laneOf: (name: string) => Lane,
    private readonly onUndelivered: (count: number) => void,
  ) {}

  /** What the waiting events count towards `maxSendQueueBytes`. */
  get waitingMemory(): number {
    return this.waitingBytes + this.waiting * ENTRY_BYTES;
  }

  get isEmpty(): boolean {
    return this.batches.length === 0;
  }

  add(batch: Batch): void {
    this.batches.push(batch);
    this.bytes += batch.payloads.length + BATCH_BYTES;
    while (this.bytes > this.limits.maxBytes) this.evict();
  }

  /** Memory that a batch has left. Without reuse, a flood spends a fifth of its time on garbage collection. */
  takePage(): Uint8Array | undefined {
    return this.freePages.pop();
  }

  expire(now: number): void {
    while (now - (this.batches.peek()?.at ?? now) >= this.limits.maxAgeMs) this.evict();
    if (this.isEmpty) this.batches.clear();
  }

  filter(test: (batch: Batch) => boolean): Batch[] {
    const found: Batch[] = [];
    this.batches.forEach(batch => void (test(batch) && found.push(batch)));
    return found;
  }

  /** A backlog has taken the batch. */
  hold(batch: Batch): void {
    if (batch.holders++ === 0 && !batch.isSettled) this.unconfirmed += batch.count;
    this.countUnsent(batch, 1);
  }

  countUnsent(batch: Batch, sign: 1 | -1): void {
    batch.unsent += sign;
    if (batch.unsent !== (sign > 0 ? 1 : 0)) return;
    this.waiting += sign * batch.count;
    this.waitingBytes += sign * batch.payloads.length;
  }

  /** A backlog has let go of the batch. `unwanted`: its listener has left, or stopped listening. */
  release(batch: Batch, outcome: 'confirmed' | 'unwanted' | 'dropped'): void {
    batch.holders--;
    if (outcome !== 'confirmed') batch.page = undefined;
    if (batch.isSettled || (outcome !== 'confirmed' && batch.holders > 0)) return;
    this.settle(batch);
    if (outcome === 'dropped') this.onUndelivered(batch.count);
  }

  /** Requires that a backlog holds the batch, or just did. */
  settle(batch: Batch): void {
    if (!batch.isSettled) this.unconfirmed -= batch.count;
    batch.isSettled = true;
  }

  private evict(): void {
    const { topic, last, at, payloads, holders, page } = this.batches.shift()!;
    if (page !== undefined && holders === 0 && this.freePages.length < MAX_FREE_PAGES) this.freePages.push(page);
    this.bytes -= payloads.length + BATCH_BYTES;
    this.laneOf(topic.lane).expired.record(topic, last, at);
  }
}

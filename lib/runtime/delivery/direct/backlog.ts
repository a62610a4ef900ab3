import { Fifo } from '../../../engine/index.js';
import { ENTRY_BYTES } from '../../pump/broadcast-queue.js';
import type { Batch } from '../log/batch.js';
import type { EventLog } from '../log/event-log.js';

/** The batches that one listener has not confirmed: those in flight, and then those that wait. */
export class Backlog {
  /** The sequence before the first batch: confirmed, or given up. */
  base = 0;
  confirmed = 0;
  /** Of all batches, and of those in flight. */
  events = 0;
  bytes = 0;
  eventsInFlight = 0;
  bytesInFlight = 0;
  newestBytes = 0;
  private inFlight: Batch[] = [];
  /** The batches in flight from this index on are to be retransmitted. */
  private cursor = 0;
  private readonly waiting = new Fifo<Batch>();

  constructor(private readonly log: EventLog) {}

  /** Whether the listener has confirmed everything, gaps included. */
  get isSettled(): boolean {
    return this.events === 0 && this.confirmed >= this.base;
  }

  get oldest(): Batch | undefined {
    return this.inFlight[0] ?? this.waiting.peek();
  }

  /** The batch to transmit next. */
  get next(): Batch | undefined {
    return this.inFlight[this.cursor] ?? this.waiting.peek();
  }

  get isAtStart(): boolean {
    return this.cursor === 0;
  }

  get isRetransmitting(): boolean {
    return this.cursor < this.inFlight.length;
  }

  /** The sequence before `next`. */
  get previous(): number {
    return this.cursor === 0 ? this.base : this.inFlight[this.cursor - 1]!.last;
  }

  get waitingMemory(): number {
    return this.bytes - this.bytesInFlight + (this.events - this.eventsInFlight) * ENTRY_BYTES;
  }

  has(sequence: number): boolean {
    const holds = ({ last, count }: Batch): boolean => last >= sequence && last - count < sequence;
    let isFound = this.inFlight.some(holds);
    this.waiting.forEach(batch => void (isFound ||= holds(batch)));
    return isFound;
  }

  push(batch: Batch): void {
    this.waiting.push(batch);
    this.events += batch.count;
    this.newestBytes = batch.payloads.length;
    this.bytes += this.newestBytes;
    this.log.hold(batch);
  }

  /** Moves past `next`. */
  advance(): void {
    if (this.cursor++ < this.inFlight.length) return;
    const batch = this.waiting.shift()!;
    this.inFlight.push(batch);
    this.eventsInFlight += batch.count;
    this.bytesInFlight += batch.payloads.length;
    this.log.countUnsent(batch, -1);
  }

  /** Has the batches in flight after that sequence retransmitted. */
  rewind(after = 0): void {
    for (const batch of this.inFlight) batch.page = undefined;
    this.cursor = this.inFlight.findLastIndex(({ last }) => last <= after) + 1;
  }

  confirm(sequence: number, outcome: 'confirmed' | 'unwanted'): void {
    this.confirmed = Math.max(this.confirmed, sequence);
    this.removeWhile(({ last }) => last <= sequence, outcome);
    this.base = Math.max(this.base, sequence);
  }

  /** The batches up to the sequence have reached the member, although the listener has not said so yet. */
  markArrived(sequence: number): void {
    for (const batch of this.inFlight) if (batch.last <= sequence) this.log.settle(batch);
  }

  /** Removes the oldest batches. The listener learns of the gap from the next message. */
  removeWhile(test: (batch: Batch) => boolean, outcome: 'confirmed' | 'unwanted' | 'dropped'): void {
    let count = 0;
    for (
      let batch = this.oldest;
      batch !== undefined && test(batch);
      batch = this.inFlight[count] ?? this.waiting.peek()
    ) {
      if (count < this.inFlight.length) {
        count++;
        this.eventsInFlight -= batch.count;
        this.bytesInFlight -= batch.payloads.length;
      } else this.log.countUnsent(this.waiting.shift()!, -1);
      this.base = Math.max(this.base, batch.last);
      this.events -= batch.count;
      this.bytes -= batch.payloads.length;
      this.log.release(batch, outcome);
    }
    this.inFlight.splice(0, count);
    this.cursor = Math.max(0, this.cursor - count);
  }

  /** Adds batches that belong between those that it holds, and starts over. */
  merge(batches: readonly Batch[]): void {
    this.rewind();
    const held = new Set(this.inFlight);
    for (const batch of held) this.log.countUnsent(batch, 1);
    this.waiting.forEach(batch => void held.add(batch));
    for (const batch of batches) if (!held.has(batch)) this.push(batch);
    const all = [...new Set([...held, ...batches])].sort((a, b) => a.last - b.last);
    this.inFlight = [];
    this.eventsInFlight = this.bytesInFlight = 0;
    this.waiting.clear();
    for (const batch of all) this.waiting.push(batch);
  }
}

import { countLeading } from '../../../engine/index.js';

/** Entries are removed so many at a time. */
const TRIM_EVENTS = 256;

/** A lane's recent gossiped events. Turns a listener's sequence into the events and bytes that it lacks. */
export class Ledger {
  /** The number and size of all events so far. */
  events = 0;
  bytes = 0;
  /** The sequence and size of the last event. */
  lastSequence = 0;
  newestBytes = 0;
  private readonly sequences: number[] = [];
  private readonly bytesBefore: number[] = [];

  /** @param evicted events up to this sequence can be forgotten. */
  add(sequence: number, bytes: number, evicted: number): void {
    const { sequences, bytesBefore } = this;
    const half = sequences.length >> 1;
    if (half >= TRIM_EVENTS && sequences[half]! <= evicted)
      for (const list of [sequences, bytesBefore]) list.splice(0, half);
    sequences.push(sequence);
    bytesBefore.push(this.bytes);
    this.events++;
    this.bytes += bytes;
    this.newestBytes = bytes;
    this.lastSequence = sequence;
  }

  /** The totals of the events that end at or before the sequence. */
  totalsAt(sequence: number): { events: number; bytes: number } {
    const { sequences } = this;
    const count = countLeading(sequences, each => each <= sequence);
    return { events: this.events - sequences.length + count, bytes: this.bytesBefore[count] ?? this.bytes };
  }
}

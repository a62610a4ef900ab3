import { Fifo } from '../../../engine/index.js';
import { copyKept } from '../../base/kept-bytes.js';
import type { LaneInterest } from '../../routing/directory/interest.js';
import { type Position, Positions, type Topic } from '../log/topic.js';
import type { EventsMessage } from '../messages/direct-messages.js';

const MAX_BYTES = 65_536;
const SMALL_BUFFER_BYTES = 2_048;

export interface KeptBatch {
  readonly message: EventsMessage;
  readonly emittedAt: number;
  /** What it counts towards `MAX_BYTES`. */
  bytes: number;
}

/** What a listener keeps of one emitter's lane, to help the other listeners if the emitter fails. */
export class KeptBatches {
  /** The positions of all events that have arrived. */
  positions = new Positions();
  /** Whether any of them had no pattern, and so was for every listener. */
  hasBroadcasts = false;
  /** The latest, oldest first. */
  readonly batches = new Fifo<KeptBatch>();
  private bytes = 0;
  /** The positions that each interest matches. Replicas share their interest, so thousands of members need few entries. */
  private matches: WeakMap<LaneInterest, Position[]> | undefined;

  recordArrival(topic: Topic, sequence: number, emittedAt: number): void {
    this.positions.record(topic, sequence, emittedAt);
    this.hasBroadcasts ||= topic.pattern === undefined;
    this.matches = undefined;
  }

  /** Oldest first. */
  positionsFor(interest: LaneInterest): readonly Position[] {
    this.matches ??= new WeakMap();
    const isWanted = ({ topic }: Position): boolean => interest.matches(topic.pattern);
    return this.matches.getOrInsertComputed(interest, () => this.positions.all.filter(isWanted));
  }

  add(batch: KeptBatch): void {
    const { batches } = this;
    const { message } = batch;
    if (batch.bytes > MAX_BYTES) return;
    // A view keeps its whole buffer in memory. A small buffer is counted, which is cheaper than a copy.
    const { byteLength } = message.payloads.buffer;
    if (byteLength <= SMALL_BUFFER_BYTES) batch.bytes = Math.max(batch.bytes, byteLength / 4);
    else if (byteLength > 4 * batch.bytes)
      batch = { ...batch, message: { ...message, payloads: copyKept(message.payloads) } };
    batches.push(batch);
    this.bytes += batch.bytes;
    while (this.bytes > MAX_BYTES) this.bytes -= batches.shift()!.bytes;
  }

  clear(): void {
    this.positions = new Positions();
    this.hasBroadcasts = false;
    this.clearBatches();
  }

  /** Keeps the positions. */
  clearBatches(): void {
    this.matches = undefined;
    this.batches.clear();
    this.bytes = 0;
  }
}

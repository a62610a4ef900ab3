import { NO_BYTES } from '../base/limits.js';
import { RoundTripEstimator } from '../base/round-trip-estimator.js';
import { type AckMode, MAX_ACK_RANGES, type UnicastAck, type UnicastData } from '../wire/unicast-frames.js';
import { ACK_DELAY_MS, type AckDelay, isDelayed } from './ack-delay.js';
import { HEADER_BYTES, writeHeader } from './message-framing.js';
import { RecoveryWindow } from './recovery-window.js';

/** Limits of the unacknowledged data, and so of what a receiver holds behind a gap. */
export const UNICAST_WINDOW_BYTES = 1_048_576;
export const UNICAST_WINDOW_CHUNKS = 1_024;

/**
 * A sample counts as at most twice the expected round trip plus this many ms. A longer one mostly measures a stall of
 * either process, and would put off retransmissions for long after it. Likewise, the estimate is at most twice the
 * latest sample plus this, or it would outlast a queue that has drained.
 */
const MAX_JUMP_MS = 250;

/** One sending of a chunk. */
interface Transmission {
  number: number;
  sentAt: number;
  /** A delayed ack says nothing about the round trip. */
  ackMode: AckMode;
}

/** A transmitted range of the stream, with its last transmission. */
interface Chunk extends Transmission {
  readonly start: number;
  end: number;
  state: 'in_flight' | 'lost' | 'received';
  /** Kept after a retransmission. If that came too early, only the first ack shows that the round trip has grown. */
  first: Transmission | undefined;
}

/** The bytes for one member until it acknowledges them. Detects loss by time, like RACK (RFC 8985). */
export class SendStream {
  /** Offsets up to which the stream is acknowledged, transmitted and written. */
  acked: number;
  sent: number;
  end: number;
  lastNumber = 0;
  ackedNumber = 0;
  /** From transmission to ack. */
  readonly roundTrip = new RoundTripEstimator();
  private promptUntil = 0;
  private buffer = NO_BYTES;
  /** Stream offset of the buffer's first byte. */
  private bufferOffset: number;
  private readonly chunks: Chunk[] = [];
  private readonly counts = { in_flight: 0, lost: 0, received: 0 };
  private readonly window = new RecoveryWindow();
  private isProbing = false;
  /** The last ack says nothing about data from this offset on, because it had no room for more ranges. */
  private reportedUntil = Infinity;

  constructor(
    readonly base: number,
    private readonly onLoss?: (number: number, now: number) => void,
  ) {
    this.acked = base;
    this.sent = base;
    this.end = base;
    this.bufferOffset = base;
  }

  get queuedBytes(): number {
    return this.end - this.acked;
  }

  get bufferBytes(): number {
    return this.buffer.length;
  }

  /** Whether a chunk is held although a later transmission has been acknowledged. */
  get isOvertaken(): boolean {
    return this.chunks.some(({ number }) => number < this.ackedNumber);
  }

  /** When the oldest unacknowledged chunk was last transmitted. */
  get oldestSentAt(): number | undefined {
    return this.chunks[0]?.sentAt;
  }

  /** The size of the chunk that a probe retransmits. */
  get oldestBytes(): number {
    const [chunk] = this.chunks;
    return chunk === undefined ? 0 : chunk.end - chunk.start;
  }

  get chunkCount(): number {
    return this.chunks.length;
  }

  get hasLost(): boolean {
    return this.counts.lost > 0;
  }

  /** The last transmission of the next lost chunk, or 0. */
  get lostNumber(): number {
    return this.nextLost?.number ?? 0;
  }

  /** The size of the next lost chunk, unless it has been retransmitted before. Otherwise 0. */
  get newlyLostBytes(): number {
    const chunk = this.nextLost;
    return chunk === undefined || chunk.first !== undefined ? 0 : chunk.end - chunk.start;
  }

  get canSend(): boolean {
    if (this.counts.in_flight >= this.window.frames && !this.isProbing) return false;
    if (this.hasLost) return true;
    return this.sent < this.sendLimit && this.chunks.length < UNICAST_WINDOW_CHUNKS;
  }

  /** Makes the data before the offset ask for its ack at once. */
  promptBefore(offset: number): void {
    this.promptUntil = offset;
  }

  write(kind: number, id: number, body: Uint8Array, prefix: Uint8Array = NO_BYTES): void {
    const length = prefix.length + body.length;
    this.reserve(HEADER_BYTES + length);
    const at = this.end - this.bufferOffset;
    writeHeader(this.buffer, at, kind, id, length);
    if (prefix.length > 0) this.buffer.set(prefix, at + HEADER_BYTES);
    this.buffer.set(body, at + HEADER_BYTES + prefix.length);
    this.end += HEADER_BYTES + length;
  }

  /** The next transmission, lost data first. Requires `canSend`. The bytes are valid until the next `write`. */
  next(maxBytes: number, now: number, ackDelay: AckDelay = 'normal'): UnicastData {
    const chunk = this.hasLost ? this.takeLost(maxBytes) : this.takeNew(maxBytes, now);
    this.isProbing = false;
    this.lastNumber++;
    chunk.number = this.lastNumber;
    chunk.sentAt = now;
    chunk.ackMode = chunk.start < this.promptUntil ? 'prompt' : ackDelay;
    const bytes = this.buffer.subarray(chunk.start - this.bufferOffset, chunk.end - this.bufferOffset);
    return { number: chunk.number, base: this.base, offset: chunk.start, bytes, ackMode: chunk.ackMode };
  }

  /**
   * The round trip that an ack measures, if the member sent it without delay: for a prompt frame, after a gap, or
   * through a relay. Call before `onAck`.
   */
  measure({ number, ranges, hasLost }: UnicastAck, isRelayed: boolean, now: number): number | undefined {
    const isImmediate = isRelayed || hasLost || ranges.length > 0;
    if (number <= this.ackedNumber || (!isImmediate && this.acked >= this.promptUntil)) return undefined;
    const transmission = this.findTransmission(number);
    if (transmission === undefined) return undefined;
    return isImmediate || transmission.ackMode === 'prompt' ? now - transmission.sentAt : undefined;
  }

  /** When the transmission that a new ack answers has left, plus the delay that it allows. Call before `onAck`. */
  ackDueAt({ number }: UnicastAck): number | undefined {
    const transmission = number > this.ackedNumber ? this.findTransmission(number) : undefined;
    return transmission && transmission.sentAt + ACK_DELAY_MS[transmission.ackMode];
  }

  /**
   * Returns whether the ack covers anything new.
   * @param linkMs the shortest round trip of the link.
   */
  onAck({ number, offset, ranges }: UnicastAck, now: number, linkMs = 0): boolean {
    if (offset < this.acked || offset > this.sent || number > this.lastNumber) return false;
    const { chunks } = this;
    const reportedEnd = ranges.at(-1) ?? offset;
    let isProgress = offset > this.acked;
    let range = 0;
    for (const chunk of chunks) {
      if (chunk.end > reportedEnd) break;
      while (range < ranges.length && ranges[range + 1]! < chunk.end) range += 2;
      if (chunk.state === 'received' || (chunk.end > offset && chunk.start < ranges[range]!)) continue;
      const transmission = transmissionOf(chunk, number);
      if (transmission !== undefined && !isDelayed(transmission.ackMode))
        this.sample(now - transmission.sentAt, linkMs);
      this.setState(chunk, 'received');
      this.window.acknowledge();
      isProgress = true;
    }
    while (chunks.length > 0 && chunks[0]!.end <= offset) {
      const chunk = chunks.shift()!;
      this.counts[chunk.state]--;
      this.acked = chunk.end;
    }
    // The first chunk is missing, whatever an earlier ack said: a receiver may discard data behind a gap.
    if (chunks[0]?.state === 'received') this.setState(chunks[0], 'lost');
    this.ackedNumber = Math.max(this.ackedNumber, number);
    this.reportedUntil = ranges.length === 2 * MAX_ACK_RANGES ? reportedEnd : Infinity;
    return isProgress;
  }

  /** Marks overdue chunks that a later transmission has overtaken. Returns when to look again. */
  detectLoss(now: number): number {
    const delayMs = (this.roundTrip.smoothedMs ?? 0) + Math.max(1, 2 * this.roundTrip.deviationMs);
    let next = Infinity;
    for (const chunk of this.chunks) {
      if (chunk.start >= this.reportedUntil) break;
      if (chunk.state !== 'in_flight' || chunk.number >= this.ackedNumber) continue;
      if (chunk.sentAt + delayMs > now) next = Math.min(next, chunk.sentAt + delayMs);
      else {
        this.setState(chunk, 'lost');
        this.onLoss?.(chunk.number, now);
      }
    }
    return next;
  }

  /** Retransmits the oldest chunks, also past the window. Their acks reveal what else is missing. */
  probe(count = 1): void {
    this.isProbing = this.chunks.length > 0;
    for (const chunk of this.chunks.slice(0, count)) if (chunk.state === 'in_flight') this.setState(chunk, 'lost');
  }

  /** The oldest chunks that fit one frame of that size. */
  oldestWithin(maxBytes: number): { count: number; bytes: number } {
    const beyond = this.chunks.findIndex(({ end }) => end - this.acked > maxBytes);
    const count = beyond < 0 ? this.chunks.length : beyond;
    return { count, bytes: (this.chunks[count - 1]?.end ?? this.acked) - this.acked };
  }

  /** That frame was lost to congestion. */
  slowDown(lostNumber: number): void {
    this.window.reduce(lostNumber, this.lastNumber, this.counts.in_flight + this.counts.lost);
  }

  /** Frees the buffer. Requires that nothing is queued. */
  release(): void {
    this.buffer = NO_BYTES;
    this.bufferOffset = this.end;
  }

  private get nextLost(): Chunk | undefined {
    return this.hasLost ? this.chunks.find(({ state }) => state === 'lost') : undefined;
  }

  private get sendLimit(): number {
    return Math.min(this.end, this.acked + UNICAST_WINDOW_BYTES);
  }

  private findTransmission(number: number): Transmission | undefined {
    for (const chunk of this.chunks) {
      const transmission = transmissionOf(chunk, number);
      if (transmission !== undefined) return transmission;
    }
    return undefined;
  }

  private takeNew(maxBytes: number, sentAt: number): Chunk {
    const start = this.sent;
    const end = Math.min(this.sendLimit, start + maxBytes);
    const chunk: Chunk = { start, end, number: 0, sentAt, ackMode: 'normal', state: 'in_flight', first: undefined };
    this.sent = end;
    this.chunks.push(chunk);
    this.counts.in_flight++;
    return chunk;
  }

  private takeLost(maxBytes: number): Chunk {
    const { chunks } = this;
    const index = chunks.findIndex(({ state }) => state === 'lost');
    const chunk = chunks[index]!;
    const { number, sentAt, ackMode } = chunk;
    chunk.first ??= { number, sentAt, ackMode };
    // A retransmission has the base size, which may be below that of the first transmission.
    if (chunk.end - chunk.start > maxBytes) {
      chunks.splice(index + 1, 0, { ...chunk, start: chunk.start + maxBytes });
      this.counts.lost++;
      chunk.end = chunk.start + maxBytes;
    }
    // Small neighbours share a retransmission.
    while (chunks[index + 1]?.state === 'lost' && chunks[index + 1]!.end - chunk.start <= maxBytes) {
      chunk.end = chunks[index + 1]!.end;
      chunks.splice(index + 1, 1);
      this.counts.lost--;
    }
    this.setState(chunk, 'in_flight');
    return chunk;
  }

  private setState(chunk: Chunk, state: Chunk['state']): void {
    this.counts[chunk.state]--;
    this.counts[state]++;
    chunk.state = state;
  }

  private sample(elapsedMs: number, linkMs: number): void {
    this.roundTrip.add(Math.min(elapsedMs, 2 * Math.max(linkMs, this.roundTrip.smoothedMs ?? 0) + MAX_JUMP_MS));
    this.roundTrip.limit(2 * elapsedMs + MAX_JUMP_MS);
  }

  private reserve(bytes: number): void {
    const { buffer, bufferOffset } = this;
    if (this.end - bufferOffset + bytes <= buffer.length) return;
    const size = 2 * this.queuedBytes + bytes;
    // It grows by half at least. Otherwise a queue that creeps up allocates so much that it causes full garbage collections.
    if (size > buffer.length) this.buffer = new Uint8Array(Math.max(size + 1_024, Math.ceil(1.5 * buffer.length)));
    this.buffer.set(buffer.subarray(this.acked - bufferOffset, this.end - bufferOffset));
    this.bufferOffset = this.acked;
  }
}

function transmissionOf(chunk: Chunk, number: number): Transmission | undefined {
  if (chunk.number === number) return chunk;
  return chunk.first?.number === number ? chunk.first : undefined;
}

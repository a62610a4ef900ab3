import { MAX_ACK_RANGES, type UnicastAck, type UnicastData } from '../wire/unicast-frames.js';
import { ACK_DELAY_MS, DELAYED_ACK_BYTES, isDelayed } from './ack-delay.js';
import type { MessageParser } from './message-framing.js';
import { UNICAST_WINDOW_BYTES, UNICAST_WINDOW_CHUNKS } from './send-stream.js';

/** Leaves room for chunks that the sender had to split. */
const MAX_HELD_CHUNKS = 4 * UNICAST_WINDOW_CHUNKS;

/** An ack does not wait once this much has arrived. */
const ACK_BYTES = 32_768;

/** Puts the bytes from one member in order, drops duplicates, and decides when to acknowledge them. */
export class ReceiveStream {
  /** When an ack is due on the direct path. Infinity if none is pending. */
  ackAt = Infinity;
  /** Bytes received since the last ack. */
  private unackedBytes = 0;
  private base = 0;
  private offset = 0;
  /** The highest frame number so far. */
  private number = 0;
  /** The highest frame number on the direct path, and the numbers that it has skipped since an ack last said so. */
  private directNumber = 0;
  private skipped = 0;
  /** The session that direct data last came in, by its start. Frames that were sent without one are no loss. */
  private connectedAt = -Infinity;
  /** Chunks behind a gap, by offset. */
  private readonly held: Pick<UnicastData, 'offset' | 'bytes'>[] = [];

  constructor(private readonly parser: MessageParser) {}

  get hasGap(): boolean {
    return this.held.length > 0;
  }

  receive({ number, base, offset, bytes }: UnicastData): 'in_order' | 'out_of_order' | 'refused' {
    if (base > this.base) this.restart(base);
    const isInOrder = base === this.base && offset === this.offset && !this.hasGap;
    if (isInOrder) this.consume(offset, bytes);
    else if (base < this.base || !this.fitIn(offset, bytes)) return 'refused';
    this.number = Math.max(this.number, number);
    this.unackedBytes += bytes.length;
    return isInOrder ? 'in_order' : 'out_of_order';
  }

  /** Records a frame that took the direct path. Returns whether that path has skipped frames before it. */
  recordDirect(number: number, connectedAt: number): boolean {
    const hasSkipped = number > this.directNumber + 1 && this.connectedAt === connectedAt;
    if (hasSkipped) this.skipped += number - this.directNumber - 1;
    else if (number < this.directNumber) this.skipped--;
    this.connectedAt = connectedAt;
    this.directNumber = Math.max(this.directNumber, number);
    return hasSkipped;
  }

  /** Returns whether the frame needs its ack at once. */
  scheduleAck({ ackMode }: UnicastData, isInOrder: boolean, now: number): boolean {
    const isDue = !isInOrder || this.unackedBytes >= (isDelayed(ackMode) ? DELAYED_ACK_BYTES / 2 : ACK_BYTES);
    this.ackAt = isDue ? now : Math.min(this.ackAt, now + ACK_DELAY_MS[ackMode]);
    return isDue;
  }

  expediteAck(now: number): void {
    if (this.ackAt < Infinity) this.ackAt = now;
  }

  /** @param isDirect whether the ack takes the direct path, and so reports on it. */
  takeAck(isDirect = false): UnicastAck {
    const ranges: number[] = [];
    for (const { offset, bytes } of this.held) {
      const end = offset + bytes.length;
      if (offset <= (ranges.at(-1) ?? -1)) ranges.push(Math.max(ranges.pop()!, end));
      else if (ranges.length < 2 * MAX_ACK_RANGES) ranges.push(offset, end);
      else break;
    }
    const { number, offset } = this;
    const lag = number - this.directNumber;
    if (!isDirect) return { number, offset, ranges, lag };
    this.unackedBytes = 0;
    this.ackAt = Infinity;
    // While a gap is open, its frames may only have been overtaken.
    const hasLost = this.skipped > 0 && !this.hasGap;
    if (!this.hasGap) this.skipped = 0;
    return { number, offset, ranges, lag, hasLost };
  }

  /** Frees the buffers, but keeps the offset: if the member returns, nothing is delivered twice. */
  release(): void {
    this.held.length = 0;
    this.parser.discardBody();
  }

  private restart(base: number): void {
    this.base = base;
    this.offset = base;
    this.number = 0;
    this.directNumber = 0;
    this.held.length = 0;
    this.parser.reset();
  }

  private consume(offset: number, bytes: Uint8Array): void {
    this.parser.push(bytes, this.offset - offset);
    this.offset = Math.max(this.offset, offset + bytes.length);
  }

  /** Takes a chunk that is out of order, or may close a gap. Returns false if there is no room for it. */
  private fitIn(offset: number, bytes: Uint8Array): boolean {
    if (offset > this.offset) return this.hold(offset, bytes);
    this.consume(offset, bytes);
    while (this.hasGap && this.held[0]!.offset <= this.offset) {
      const next = this.held.shift()!;
      this.consume(next.offset, next.bytes);
    }
    return true;
  }

  private hold(offset: number, bytes: Uint8Array): boolean {
    const { held } = this;
    if (offset + bytes.length > this.offset + UNICAST_WINDOW_BYTES || held.length >= MAX_HELD_CHUNKS) return false;
    let index = held.length;
    while (index > 0 && held[index - 1]!.offset > offset) index--;
    // A view would keep the whole datagram in memory.
    if (held[index - 1]?.offset !== offset) held.splice(index, 0, { offset, bytes: new Uint8Array(bytes) });
    return true;
  }
}

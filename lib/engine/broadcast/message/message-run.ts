import { NO_BYTES } from '../../base/limits.js';
import { Segment } from '../../wire/segment-frame.js';
import type { OriginStream } from '../stream/origin-stream.js';

/** Max segments in a run. The largest datagram holds 55 full ones. */
const MAX_SEGMENTS = 64;

/** Joins a message whose segments share one datagram in place, because a buffer for each would double the garbage. */
export class MessageRun {
  /** Undefined while no run is open. */
  stream: OriginStream | undefined;
  /** What the segments are read from. */
  bytes: Uint8Array = NO_BYTES;
  /** How many segments have come. */
  length = 0;
  private first = 0;
  /** Where the last frame ends. */
  private end = 0;
  /** Where the payload of each segment begins and ends. */
  private readonly places = new Uint32Array(2 * MAX_SEGMENTS);
  private readonly segment = new Segment();

  /** Opens a run. Returns false unless this is the first segment of a message within `MAX_SEGMENTS`. */
  begin(stream: OriginStream, { index, count, sequence, hops, zones }: Segment, bytes: Uint8Array): boolean {
    if (index > 0 || count > MAX_SEGMENTS) return false;
    this.stream = stream;
    this.bytes = bytes;
    this.length = 0;
    this.first = sequence;
    const { segment } = this;
    segment.count = count;
    segment.hops = hops;
    segment.zones = zones;
    return true;
  }

  isNext(stream: OriginStream, { index, count, sequence }: Segment, bytes: Uint8Array, start: number): boolean {
    if (stream !== this.stream || bytes !== this.bytes || start !== this.end) return false;
    return index === this.length && sequence === this.first + index && count === this.segment.count;
  }

  /** Appends a segment. Returns whether the message is complete. */
  add({ payloadStart, payloadEnd, count }: Segment, end: number): boolean {
    const { places, length } = this;
    places[2 * length] = payloadStart;
    places[2 * length + 1] = payloadEnd;
    this.end = end;
    this.length++;
    return this.length === count;
  }

  /** Returns a segment of the run. The object is reused by the next call. */
  at(index: number): Segment {
    const { segment, places } = this;
    segment.sequence = this.first + index;
    segment.index = index;
    segment.payloadStart = places[2 * index]!;
    segment.payloadEnd = places[2 * index + 1]!;
    return segment;
  }

  /** Ends the run and returns the joined payload. `isFree` allows overwriting the datagram. */
  join(isFree: boolean): Uint8Array {
    const { places, length } = this;
    const start = places[0]!;
    const offset = isFree ? 0 : start;
    const bytes = isFree ? this.bytes : this.bytes.slice(start, this.end);
    let end = places[1]! - offset;
    for (let i = 1; i < length; i++) {
      const [from, to] = [places[2 * i]! - offset, places[2 * i + 1]! - offset];
      bytes.copyWithin(end, from, to);
      end += to - from;
    }
    this.close();
    return bytes.subarray(start - offset, end);
  }

  /** Ends the run and releases the datagram. */
  close(): void {
    this.stream = undefined;
    this.bytes = NO_BYTES;
  }
}

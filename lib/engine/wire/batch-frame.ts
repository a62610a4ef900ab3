/**
 * A `batch` frame stands for consecutive single-segment messages of one stream. It is cached, queued and forwarded as
 * one unit, so that the cost of a burst grows with its datagrams rather than its messages.
 */
import { DATA_OVERHEAD, MAX_FRAME_BYTES } from '../base/limits.js';
import { Frame } from './frame.js';
import { MessagePackReader } from './message-pack-reader.js';
import { MessagePackWriter } from './message-pack-writer.js';
import { type Segment, segmentOf, segmentOverhead, writeHead } from './segment-frame.js';

/** Kept free in each datagram for a report request, bytes. */
const SPARE_BYTES = 2;

/** Writes a frame from `span` encoded payloads, which is a `segment` if there is only one. */
export function writeBatch(
  target: MessagePackWriter,
  head: Readonly<Segment>,
  sequence: number,
  span: number,
  payloads: Uint8Array,
  payloadBytes = payloads.length,
): void {
  writeHead(target, head, span > 1 ? Frame.batch : Frame.segment);
  target.uint(sequence);
  if (span > 1) target.array(span);
  else {
    target.uint(0);
    target.uint(1);
  }
  target.raw(payloads, payloadBytes);
  if (head.zones !== undefined) target.value(head.zones);
}

/**
 * Bytes that the encoded payloads of a batch may take, so that equal batches fill a datagram. A batch stays within the
 * max frame size, because it may be forwarded over any link. Two half-size batches cost more than one full one, so a
 * datagram that is only a little larger than a frame is not filled.
 */
export function batchCapacity(segment: Readonly<Segment>, datagramBytes: number): number {
  const room = (datagramBytes < 1.5 * MAX_FRAME_BYTES ? MAX_FRAME_BYTES : datagramBytes - DATA_OVERHEAD) - SPARE_BYTES;
  // A segment's header bounds that of a batch.
  return Math.floor(room / Math.ceil(room / MAX_FRAME_BYTES)) - segmentOverhead(segment);
}

const reader = new MessagePackReader();
/** A segment's header may be a few bytes longer than that of its batch. */
const writer = new MessagePackWriter(MAX_FRAME_BYTES + 16, () => new ArrayBuffer(16_384));

/** The `segment` frames that a well-formed batch stands for, limited to the sequences from `first` to `last`. */
export function splitBatch(frame: Uint8Array, first = 0, last = Infinity): Uint8Array[] {
  const batch = segmentOf(frame)!;
  const frames: Uint8Array[] = [];
  reader.reset(frame);
  reader.position = batch.payloadStart;
  for (let sequence = batch.sequence; sequence <= Math.min(last, batch.last); sequence++) {
    const start = reader.position;
    reader.skipBytes();
    if (sequence < first) continue;
    writer.reset();
    writeBatch(writer, batch, sequence, 1, frame.subarray(start, reader.position));
    frames.push(writer.take());
  }
  return frames;
}

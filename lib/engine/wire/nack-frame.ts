import { NODE_ID_BYTES } from '../base/node-id.js';
import { Frame, type StreamName } from './frame.js';
import { type MessagePackWriter, uintSize } from './message-pack-writer.js';
import type { MessagePackReader } from './message-pack-reader.js';

/** Max segments per NACK, and max retransmissions queued per peer. More would crowd out new segments. */
export const REPAIR_SEGMENTS = 512;

/** Array header, type, hops, origin and boot. */
const HEADER_BYTES = 3 + 1 + 1 + (2 + NODE_ID_BYTES) + 9;

/** As many of the pairs of first and length as fit a frame of this size. */
export function fittingRanges(ranges: readonly number[], highest: number, frameBytes: number): readonly number[] {
  const rangeBytes = uintSize(highest) + uintSize(REPAIR_SEGMENTS);
  return ranges.slice(0, 2 * Math.floor((frameBytes - HEADER_BYTES) / rangeBytes));
}

/** `[8, origin, boot, first, length, ...]`, or with `hops` the transit request `[27, hops, origin, boot, ...]`. */
export function writeNack(
  writer: MessagePackWriter,
  { idBytes, boot }: StreamName,
  ranges: readonly number[],
  hops?: number,
): Uint8Array {
  const head = hops === undefined ? [Frame.nack] : [Frame.transitRequest, hops];
  return writer.frame([...head, idBytes, boot, ...ranges]);
}

/** Undefined if malformed. */
export function readNack(
  reader: MessagePackReader,
  length: number,
  isTransit: boolean,
): (StreamName & { hops: number; ranges: number[] }) | undefined {
  const hops = isTransit ? reader.uint() : 0;
  const idBytes = reader.bytesOf(NODE_ID_BYTES);
  const boot = reader.uint();
  const ranges: number[] = [];
  let left = length - (isTransit ? 4 : 3);
  for (; left >= 2 && !reader.failed; left -= 2) ranges.push(reader.uint(), reader.uint());
  if (left > 0) reader.skip();
  return reader.failed ? undefined : { idBytes, boot, hops, ranges };
}

import { Frame } from './frame.js';
import type { MessagePackReader } from './message-pack-reader.js';
import type { MessagePackWriter } from './message-pack-writer.js';

export const MAX_ACK_RANGES = 32;

/** Upper bound of a data frame without its bytes, plus a piggybacked ack without ranges. */
export const UNICAST_OVERHEAD = 33 + 21;

/** A part of the byte stream from one node to another. */
export interface UnicastData {
  /** Grows with every transmission, so that an ack identifies the copy that arrived. */
  readonly number: number;
  /** The sender has abandoned everything before this offset. A message starts there. */
  readonly base: number;
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** Whether the sender lets the ack wait longer. */
  readonly isPatient?: boolean;
}

export interface UnicastAck {
  /** The highest transmission number received. */
  readonly number: number;
  /** Everything before this offset has arrived. */
  readonly offset: number;
  /** Start and end offsets of what has arrived beyond it, ascending. */
  readonly ranges: readonly number[];
}

export function writeUnicastData(
  writer: MessagePackWriter,
  { number, base, offset, bytes, isPatient }: UnicastData,
): void {
  writer.array(isPatient ? 6 : 5);
  writer.uint(Frame.unicastData);
  writer.uint(number);
  writer.uint(base);
  writer.uint(offset - base);
  writer.bytes(bytes);
  if (isPatient) writer.uint(1);
}

/** Reads the elements after the type. Undefined if they are malformed. */
export function readUnicastData(reader: MessagePackReader, length = 5): UnicastData | undefined {
  const number = reader.uint();
  const base = reader.uint();
  const offset = base + reader.uint();
  const bytes = reader.bytes();
  if (bytes.length === 0 || !Number.isSafeInteger(offset + bytes.length)) reader.fail();
  // The caller skips the sixth element, whatever it is.
  return reader.failed ? undefined : { number, base, offset, bytes, isPatient: length > 5 };
}

export function writeUnicastAck(writer: MessagePackWriter, { number, offset, ranges }: UnicastAck): void {
  writer.array(4);
  writer.uint(Frame.unicastAck);
  writer.uint(number);
  writer.uint(offset);
  writer.array(ranges.length);
  for (let i = 0; i < ranges.length; i++) writer.uint(ranges[i]! - (i === 0 ? offset : ranges[i - 1]!));
}

/** Reads the elements after the type. Undefined if they are malformed. */
export function readUnicastAck(reader: MessagePackReader): UnicastAck | undefined {
  const number = reader.uint();
  const offset = reader.uint();
  const length = reader.array();
  if (length % 2 > 0 || length > 2 * MAX_ACK_RANGES) reader.fail();
  const ranges: number[] = [];
  let end = offset;
  while (ranges.length < length && !reader.failed) ranges.push((end += reader.uint()));
  if (!Number.isSafeInteger(end)) reader.fail();
  return reader.failed ? undefined : { number, offset, ranges };
}

import { MAX_FRAME_BYTES } from '../base/limits.js';
import { type NodeId, nodeIdToBytes } from '../base/node-id.js';
import { Frame } from './frame.js';
import type { MessagePackReader } from './message-pack-reader.js';
import type { MessagePackWriter } from './message-pack-writer.js';

export const MAX_ACK_RANGES = 32;

/** Upper bound of a data frame without its bytes, plus a piggybacked ack without ranges, for numbers below 2^32. */
export const UNICAST_OVERHEAD = 33 + 21;

/** What a `relayed` frame adds to the frame in it. */
export const RELAY_OVERHEAD = 42;

/** What a relay does if it has no session with the addressee: dial it, or ask its links, only in those two zones. */
export const RelayFlag = { dial: 1, spread: 2, confined: 4 } as const;

/** The next four bits count the links that a frame on the zone route may still cross, the present one included. */
export const STEP_FLAG = 8;
export const MAX_STEPS = 15;

/** A data frame or an ack on its way through other members. */
export interface Relayed {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly flags: number;
  readonly frame: Uint8Array;
}

/** How long the ack of a data frame may wait, in the order of the numbers on the wire. */
const ACK_MODES = ['normal', 'delayed', 'prompt', 'deferred'] as const;
export type AckMode = (typeof ACK_MODES)[number];

/** A part of the byte stream from one node to another. */
export interface UnicastData {
  /** Grows with every transmission, so that an ack identifies the copy that arrived. */
  readonly number: number;
  /** The sender has abandoned everything before this offset. A message starts there. */
  readonly base: number;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly ackMode: AckMode;
}

export interface UnicastAck {
  /** The highest transmission number received. */
  readonly number: number;
  /** Everything before this offset has arrived. */
  readonly offset: number;
  /** Start and end offsets of what has arrived beyond it, ascending. */
  readonly ranges: readonly number[];
  /** How far the newest frame on the direct path is behind `number`. */
  readonly lag?: number;
  /** Whether that path has skipped a number since the last ack. */
  readonly hasLost?: boolean;
  /** How long the answers of a swamped sender may take. */
  readonly delaySeconds?: number;
}

export function writeUnicastData(writer: MessagePackWriter, data: UnicastData): void {
  const { number, base, offset, bytes, ackMode } = data;
  const mode = ACK_MODES.indexOf(ackMode);
  writer.array(mode > 0 ? 6 : 5);
  writer.uint(Frame.unicastData);
  writer.uint(number);
  writer.uint(base);
  writer.uint(offset - base);
  writer.bytes(bytes);
  if (mode > 0) writer.uint(mode);
}

/** Returns the frame alone. */
export function encodeUnicastData(writer: MessagePackWriter, data: UnicastData): Uint8Array {
  writer.reset();
  writeUnicastData(writer, data);
  return writer.take();
}

/** Reads the elements after the type. Undefined if they are malformed. */
export function readUnicastData(reader: MessagePackReader, length = 5): UnicastData | undefined {
  const number = reader.uint();
  const base = reader.uint();
  const offset = base + reader.uint();
  const bytes = reader.bytes();
  if (bytes.length === 0 || !Number.isSafeInteger(offset + bytes.length)) reader.fail();
  const ackMode = ACK_MODES[reader.optionalUint(length - 5)] ?? 'normal';
  return reader.failed ? undefined : { number, base, offset, bytes, ackMode };
}

export function writeUnicastAck(writer: MessagePackWriter, ack: UnicastAck, delaySeconds = 0): void {
  const { number, offset, ranges, lag = 0, hasLost } = ack;
  const direct = 2 * Math.min(lag, 2 ** 30) + (hasLost ? 1 : 0);
  const optional = delaySeconds > 0 ? 2 : Number(direct > 0);
  writer.array(4 + optional);
  writer.uint(Frame.unicastAck);
  writer.uint(number);
  writer.uint(offset);
  writer.array(ranges.length);
  for (let i = 0; i < ranges.length; i++) writer.uint(ranges[i]! - (i === 0 ? offset : ranges[i - 1]!));
  if (optional > 0) writer.uint(direct);
  if (optional > 1) writer.uint(delaySeconds);
}

/** Reads the elements after the type. Undefined if they are malformed. */
export function readUnicastAck(reader: MessagePackReader, elements = 4): UnicastAck | undefined {
  const number = reader.uint();
  const offset = reader.uint();
  const length = reader.array();
  if (length % 2 > 0 || length > 2 * MAX_ACK_RANGES) reader.fail();
  const ranges: number[] = [];
  let end = offset;
  while (ranges.length < length && !reader.failed) ranges.push((end += reader.uint()));
  if (!Number.isSafeInteger(end)) reader.fail();
  const direct = elements > 4 ? reader.uint() : 0;
  const delaySeconds = reader.optionalUint(elements - 5);
  return reader.failed
    ? undefined
    : { number, offset, ranges, lag: Math.floor(direct / 2), hasLost: direct % 2 > 0, delaySeconds };
}

export function writeRelayed(writer: MessagePackWriter, { from, to, flags, frame }: Relayed): Uint8Array {
  return writer.frame([Frame.relayed, nodeIdToBytes(from), nodeIdToBytes(to), flags, frame]);
}

/** Reads the elements after the type. Undefined if they are malformed. */
export function readRelayed(reader: MessagePackReader): Relayed | undefined {
  const from = reader.nodeId();
  const to = reader.nodeId();
  const flags = reader.uint();
  const frame = reader.bytes();
  if (frame.length > MAX_FRAME_BYTES - RELAY_OVERHEAD) reader.fail();
  return reader.failed ? undefined : { from, to, flags, frame };
}

// The formats of docs/internals/protocol/preambles.md.
import { NODE_ID_BYTES, type NodeId, readUint, writeUint } from '../../engine/index.js';
import { allocateKept } from '../base/kept-bytes.js';

const NUMBER_BYTES = 6;
const AGE_BYTES = 4;
const MAX_AGE_MS = 2 ** (8 * AGE_BYTES) - 1;
const STAMP_BYTES = NUMBER_BYTES + AGE_BYTES;

/**
 * A trailer's last byte is the mark plus the length of the age. No UTF-8 text ends in such a byte, and neither does an
 * invalidation without a trailer.
 */
const MARK = 0xf8;

/** In a trailer, each byte of the number holds seven bits. The eighth says that another byte precedes it. */
const BASE = 0x80;
const MAX_DIGITS = 7;

/** A burst needs about three. */
export const MAX_TRAILER_BYTES = MAX_DIGITS + AGE_BYTES + 1;

export const LENGTH_BYTES = 2;

/** Says that a node's message with this number was sent so many ms ago. Numbers start at 1, and 0 stands for none. */
export interface Stamp {
  readonly number: number;
  readonly ageMs: number;
}

/** What goes ahead of an event, a request or a reply, for one channel. */
export interface Preamble {
  readonly channelId: string;
  /** The node that has sent the channel's messages. Undefined for the preamble's own sender. */
  readonly origin: NodeId | undefined;
  /** The last message that is not repeated here. */
  readonly previous: Stamp;
  /** The messages after it. */
  readonly payloads: readonly Uint8Array[];
}

export interface Trailer extends Stamp {
  /** Where the payload ends. */
  readonly start: number;
}

/** Returns a copy of the payload that ends with the stamp of the message before it. */
export function addTrailer(payload: Uint8Array, previous: Stamp): Uint8Array {
  const ageMs = roundAge(previous.ageMs);
  const ageBytes = countDigits(ageMs, 256);
  const digits = Math.max(1, countDigits(previous.number, BASE));
  const bytes = allocateKept(payload.length + digits + ageBytes + 1);
  bytes.set(payload);
  let rest = previous.number;
  for (let i = digits - 1; i >= 0; i--) {
    bytes[payload.length + i] = (rest % BASE) + (i > 0 ? BASE : 0);
    rest = Math.floor(rest / BASE);
  }
  writeUint(bytes, payload.length + digits, ageBytes, ageMs);
  bytes[bytes.length - 1] = MARK + ageBytes;
  return bytes;
}

/** Returns undefined if the message between `start` and `end` has no trailer. */
export function readTrailer(bytes: Uint8Array, start: number, end: number): Trailer | undefined {
  const ageBytes = end > start ? bytes[end - 1]! - MARK : -1;
  if (ageBytes < 0 || ageBytes > AGE_BYTES) return undefined;
  const ageAt = end - 1 - ageBytes;
  let number = 0;
  for (let digit = 0; digit < Math.min(MAX_DIGITS, ageAt - start); digit++) {
    const at = ageAt - 1 - digit;
    number += (bytes[at]! % BASE) * BASE ** digit;
    if (bytes[at]! < BASE) return { number, ageMs: readUint(bytes, ageAt, ageBytes), start: at };
  }
  return undefined;
}

export function encodePreamble({ channelId, origin = '', previous, payloads }: Preamble): Uint8Array {
  const stamp = new Uint8Array(STAMP_BYTES);
  writeUint(stamp, 0, NUMBER_BYTES, previous.number);
  writeUint(stamp, NUMBER_BYTES, AGE_BYTES, roundAge(previous.ageMs));
  const fields = [Buffer.from(channelId), Buffer.from(origin, 'hex'), stamp, ...payloads];
  const body = Buffer.allocUnsafe(fields.reduce((sum, field) => sum + LENGTH_BYTES + field.length, 0));
  let at = 0;
  for (const field of fields) {
    writeUint(body, at, LENGTH_BYTES, field.length);
    body.set(field, at + LENGTH_BYTES);
    at += LENGTH_BYTES + field.length;
  }
  return body;
}

/** Returns undefined if the body is malformed. The payloads are views of the body. */
export function decodePreamble(body: Uint8Array): Preamble | undefined {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  const fields: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const start = at + LENGTH_BYTES;
    if (start > bytes.length) return undefined;
    at = start + readUint(bytes, at, LENGTH_BYTES);
    if (at > bytes.length) return undefined;
    fields.push(bytes.subarray(start, at));
  }
  const [channelId, origin, stamp, ...payloads] = fields;
  if (channelId === undefined || origin === undefined || stamp === undefined) return undefined;
  if (stamp.length < STAMP_BYTES || ![0, NODE_ID_BYTES].includes(origin.length)) return undefined;
  return {
    channelId: channelId.toString(),
    origin: origin.length === 0 ? undefined : origin.toString('hex'),
    previous: { number: readUint(stamp, 0, NUMBER_BYTES), ageMs: readUint(stamp, NUMBER_BYTES, AGE_BYTES) },
    payloads,
  };
}

/** Downwards, because a receiver must not take a message for older than it is. */
function roundAge(ageMs: number): number {
  return Math.min(MAX_AGE_MS, Math.floor(ageMs));
}

function countDigits(value: number, base: number): number {
  let digits = 0;
  for (let rest = value; rest > 0; rest = Math.floor(rest / base)) digits++;
  return digits;
}

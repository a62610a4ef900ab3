import { NO_BYTES } from '../base/limits.js';
import { readUint32, writeUint64 } from '../base/byte-order.js';
import { NODE_ID_BYTES, sameNodeId } from '../base/node-id.js';
import sodium from '../base/sodium.cjs';
import { Frame, type StreamName } from './frame.js';
import { MAX_ZONE_BYTES } from './member-codec.js';
import { MessagePackReader } from './message-pack-reader.js';
import { type MessagePackWriter, uintSize } from './message-pack-writer.js';

/** Hop limit, far above any overlay's diameter. Fits one MessagePack byte, so forwarders increment it in place. */
export const MAX_HOPS = 127;

/** The `hops` of a segment that its origin has sent to every member. It has crossed one link. */
export const FANNED_OUT = 0;

/** Offset of `hops` in an encoded frame, after the array header and the type. */
export const HOPS_OFFSET = 2;

/** Max zones per broadcast. Even the longest names leave about half of a datagram for the payload. */
export const MAX_SCOPE_ZONES = 8;

/** Marks a segment that carries `origin` and `boot` instead of a tag. */
const NO_TAG = -1;

/** Max segments per message: the largest `maxMessageBytes` (64 MiB) in segments of about 1,100 bytes. */
export const MAX_SEGMENT_COUNT = 65_536;

/** Max messages per batch. Must stay below the smallest dedupe window. */
export const MAX_BATCH_SPAN = 256;

/** Max sequences per marker. Bounds the work that one frame causes. */
export const MAX_MARKER_SPAN = 4_096;

const NO_KEY = new Uint8Array(16);

/** Reusable. `origin` is a view of this or an earlier datagram, and `payload` is empty until `viewPayload()`. */
export class Segment {
  hops = 0;
  origin: Uint8Array = NO_BYTES;
  /** The origin's incarnation at startup, which distinguishes its restarts. */
  boot = 0;
  /** Replaces `origin` and `boot` in a continuation. See `streamTag`. */
  tag = NO_TAG;
  /** Place in the origin's stream, from 1. */
  sequence = 0;
  /** How many sequences the frame covers: more than one in a batch. */
  span = 1;
  /** Place in the message, from 0. */
  index = 0;
  count = 1;
  payload: Uint8Array = NO_BYTES;
  /** The payload's range in the source bytes. For a batch, the range of all encoded payloads. */
  payloadStart = 0;
  payloadEnd = 0;
  zones: readonly string[] | undefined = undefined;

  get last(): number {
    return this.sequence + (this.span - 1);
  }

  /** Sets `payload` from the source bytes. Deferred, because duplicates do not need it. */
  viewPayload(bytes: Uint8Array): void {
    const { payloadStart: start, payloadEnd: end } = this;
    const isSmall = end - start < MIN_VIEW_RATIO * bytes.length;
    this.payload = isSmall ? bytes.slice(start, end) : bytes.subarray(start, end);
  }
}

/**
 * Parts below this fraction of their datagram are copied, because a view retains the whole datagram while queue limits
 * count only the part. Higher values would also copy full segments, which slows large messages.
 */
const MIN_VIEW_RATIO = 1 / 64;

/** Identifies a frame's message within its stream by the sequence of the first segment. */
export function messageOfSegment(frame: Uint8Array): number {
  const segment = segmentOf(frame);
  return segment === undefined ? NaN : segment.sequence - segment.index;
}

/** Decodes a segment, continuation, batch or marker into a shared object. Returns undefined if it is malformed. */
export function segmentOf(frame: Uint8Array): Readonly<Segment> | undefined {
  reader.reset(frame);
  const length = reader.array();
  const read = READERS[reader.uint()] ?? readContinuation;
  return read(reader, length, scratch) ? scratch : undefined;
}

const READERS: Readonly<Record<number, typeof readSegment>> = {
  [Frame.segment]: readSegment,
  [Frame.batch]: readBatch,
  [Frame.marker]: readMarker,
};

export interface StreamIdentity extends StreamName {
  readonly tag: number;
}

/** Whether a frame that this node encoded or passed on holds a segment of this stream. */
export function isOfStream({ origin, boot, tag }: Readonly<Segment>, stream: StreamIdentity): boolean {
  return tag === NO_TAG ? boot === stream.boot && sameNodeId(origin, stream.idBytes) : tag === stream.tag;
}

export function segmentOverhead(segment: Readonly<Segment>): number {
  let bytes = 1 + 1 + 1 + (2 + NODE_ID_BYTES) + uintSize(segment.boot) + placeSize(segment);
  if (segment.zones !== undefined) bytes += 1 + segment.zones.length * (2 + MAX_ZONE_BYTES);
  return bytes;
}

export function continuationOverhead(segment: Segment): number {
  // A UTF-16 code unit takes at most three bytes.
  const zoneBytes = segment.zones?.reduce((sum, zone) => sum + 2 + Math.min(MAX_ZONE_BYTES, 3 * zone.length), 1) ?? 0;
  return 1 + 1 + 1 + uintSize(segment.tag) + placeSize(segment) + zoneBytes;
}

function placeSize({ sequence, index, count }: Readonly<Segment>): number {
  return uintSize(sequence) + uintSize(index) + uintSize(count) + 3;
}

export function writeSegment(writer: MessagePackWriter, segment: Segment): void {
  writeHead(writer, segment, Frame.segment);
  writePlace(writer, segment);
}

/** Writes the prefix that an origin's messages have in common. */
export function writeHead(
  writer: MessagePackWriter,
  segment: Readonly<Segment>,
  type: typeof Frame.segment | typeof Frame.batch,
): void {
  writer.array((type === Frame.segment ? 8 : 6) + (segment.zones === undefined ? 0 : 1));
  writer.uint(type);
  writer.uint(segment.hops);
  writer.bytes(segment.origin);
  writer.uint(segment.boot);
}

export function writeContinuation(writer: MessagePackWriter, segment: Segment): void {
  writer.array(segment.zones === undefined ? 7 : 8);
  writer.uint(Frame.continuation);
  writer.uint(segment.hops);
  writer.uint(segment.tag);
  writePlace(writer, segment);
}

function writePlace(writer: MessagePackWriter, segment: Segment): void {
  writer.uint(segment.sequence);
  writer.uint(segment.index);
  writer.uint(segment.count);
  writer.bytes(segment.payload);
  if (segment.zones !== undefined) writer.value(segment.zones);
}

/** Reads what follows the type. False, and the reader has failed, when the frame is malformed. */
export function readSegment(reader: MessagePackReader, length: number, segment: Segment): boolean {
  readHead(reader, segment);
  readPlace(reader, segment);
  return readTail(reader, length - 8, segment);
}

/** Like `readSegment`, for a batch. */
export function readBatch(reader: MessagePackReader, length: number, segment: Segment): boolean {
  readHead(reader, segment);
  segment.sequence = reader.uint();
  segment.span = reader.array();
  segment.index = 0;
  segment.count = 1;
  segment.payload = NO_BYTES;
  segment.payloadStart = reader.position;
  for (let i = 0; i < segment.span && !reader.failed; i++) reader.skipBytes();
  segment.payloadEnd = reader.position;
  if (segment.span < 2 || segment.span > MAX_BATCH_SPAN) reader.fail();
  return readTail(reader, length - 6, segment);
}

/** Like `readSegment`, for a marker, which is like a batch without payloads. */
export function readMarker(reader: MessagePackReader, length: number, segment: Segment): boolean {
  readHead(reader, segment);
  segment.sequence = reader.uint();
  segment.span = reader.uint();
  segment.index = 0;
  segment.count = 1;
  readTail(reader, length - 6, segment);
  const hasSpan = segment.span >= 1 && segment.span <= MAX_MARKER_SPAN;
  if (segment.zones === undefined || !hasSpan || segment.last >= Number.MAX_SAFE_INTEGER) reader.fail();
  return !reader.failed;
}

/** Like `readSegment`, for a continuation. Leaves `origin` and `boot` unchanged. */
export function readContinuation(reader: MessagePackReader, length: number, segment: Segment): boolean {
  segment.hops = reader.uint();
  segment.tag = reader.uint();
  readPlace(reader, segment);
  if (segment.index === 0) reader.fail();
  return readTail(reader, length - 7, segment);
}

function readHead(reader: MessagePackReader, segment: Segment): void {
  segment.hops = reader.uint();
  // Most segments are of the same origin as the one before.
  const { origin } = segment;
  if (origin.length !== NODE_ID_BYTES || !reader.passBytes(origin)) segment.origin = reader.bytesOf(NODE_ID_BYTES);
  segment.boot = reader.uint();
  segment.tag = NO_TAG;
}

function readPlace(reader: MessagePackReader, segment: Segment): void {
  segment.sequence = reader.uint();
  segment.span = 1;
  segment.index = reader.uint();
  segment.count = reader.uint();
  segment.payload = NO_BYTES;
  const payloadLength = reader.skipBytes();
  segment.payloadEnd = reader.position;
  segment.payloadStart = reader.position - payloadLength;
}

/** Reads the optional elements, of which the zones come first, and checks the whole frame. */
function readTail(reader: MessagePackReader, elements: number, segment: Segment): boolean {
  segment.zones = elements > 0 && !reader.nil() ? readZones(reader) : undefined;
  if (elements > 1) reader.skip(elements - 1);
  const isSane =
    segment.hops <= MAX_HOPS &&
    segment.count >= 1 &&
    segment.count <= MAX_SEGMENT_COUNT &&
    segment.index < segment.count &&
    segment.sequence > segment.index &&
    // Beyond the safe integer range, loops over sequences would never end.
    segment.sequence <= Number.MAX_SAFE_INTEGER - (segment.count - 1 - segment.index) - (segment.span - 1);
  if (!isSane || elements < 0) reader.fail();
  return !reader.failed;
}

/** Whether the frame header uses the shortest encoding, in which `hops` can be incremented in place. */
export function isCanonical(bytes: Uint8Array, start: number, segment: Segment): boolean {
  const type = segment.span > 1 ? Frame.batch : segment.tag === NO_TAG ? Frame.segment : Frame.continuation;
  const isFrame = (bytes[start]! & 0xf0) === 0x90 && bytes[start + 1] === type;
  return isFrame && bytes[start + HOPS_OFFSET] === segment.hops;
}

/** The zones, unless they name a channel: a reserved zone, starting with a null character, that any node may listen to. */
export function restrictionOf(zones: readonly string[] | undefined): readonly string[] | undefined {
  return zones !== undefined && zones.length > 0 && zones[0]!.charCodeAt(0) !== 0 ? zones : undefined;
}

export function sameZones(a: readonly string[] | undefined, b: readonly string[] | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

export function readZones(reader: MessagePackReader): string[] {
  const count = reader.array();
  const zones: string[] = [];
  if (count > MAX_SCOPE_ZONES) reader.fail();
  for (let i = 0; i < count && !reader.failed; i++) zones.push(reader.text(MAX_ZONE_BYTES));
  return zones;
}

const reader = new MessagePackReader();
const scratch = new Segment();

/**
 * A compact stream id: the low 53 bits of SipHash-2-4, with a zero key, over the origin's id and `boot` (64 bits,
 * little-endian). Among 5,000 streams, the chance of a collision is 1 in 700 million.
 */
export function streamTag(origin: Uint8Array, boot: number): number {
  named.set(origin);
  writeUint64(named, NODE_ID_BYTES, boot);
  sodium.crypto_shorthash(hash, named, NO_KEY);
  return (readUint32(hash, 4) & 0x1f_ffff) * 0x1_0000_0000 + readUint32(hash, 0);
}

const named = new Uint8Array(NODE_ID_BYTES + 8);
const hash = new Uint8Array(8);

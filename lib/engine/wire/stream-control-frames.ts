import { NODE_ID_BYTES } from '../base/node-id.js';
import { ForwardingMode, Frame, type StreamName } from './frame.js';
import type { MessagePackReader } from './message-pack-reader.js';
import type { MessagePackWriter } from './message-pack-writer.js';

/** The frames of the form `[type, origin, boot, number, number]`. */
function write(
  writer: MessagePackWriter,
  type: number,
  { idBytes, boot }: StreamName,
  first: number,
  second: number,
  extra = 0,
): Uint8Array {
  writer.reset();
  writer.array(extra === 0 ? 5 : 6);
  writer.uint(type);
  writer.bytes(idBytes);
  writer.uint(boot);
  writer.uint(first);
  writer.uint(second);
  if (extra !== 0) writer.uint(extra);
  return writer.take();
}

function read(reader: MessagePackReader): [idBytes: Uint8Array, boot: number, first: number, second: number] {
  return [reader.bytesOf(NODE_ID_BYTES), reader.uint(), reader.uint(), reader.uint()];
}

/** `[11, origin, boot, mode, from]`. `from` is the first cached sequence to send; 0 for none. */
export function writeForwardingMode(
  writer: MessagePackWriter,
  stream: StreamName,
  mode: ForwardingMode,
  from: number,
): Uint8Array {
  return write(writer, Frame.forwardingMode, stream, mode, from);
}

/** Undefined if malformed, or for a mode of a later version. */
export function readForwardingMode(
  reader: MessagePackReader,
): (StreamName & { mode: ForwardingMode; from: number }) | undefined {
  const [idBytes, boot, mode, from] = read(reader);
  return reader.failed || mode > ForwardingMode.silent
    ? undefined
    : { idBytes, boot, mode: mode as ForwardingMode, from };
}

/** An offer's optional last element. Releases before 0.4.0 skip it, and take every offer for a plain one. */
export const OfferKind = {
  plain: 0,
  /** The origin serves the message only if no relay offers it in time. */
  standby: 1,
  /** A relay now has the whole message. */
  complete: 2,
} as const;

/** `[12, origin, boot, first, count, kind]` */
export function writeOffer(
  writer: MessagePackWriter,
  stream: StreamName,
  first: number,
  count: number,
  kind = 0,
): Uint8Array {
  return write(writer, Frame.offer, stream, first, count, kind);
}

/** Undefined if malformed. Leaves `kind` for the caller to skip, like any trailing element. */
export function readOffer(
  reader: MessagePackReader,
  length: number,
): (StreamName & { first: number; count: number; kind: number | undefined }) | undefined {
  const [idBytes, boot, first, count] = read(reader);
  return reader.failed
    ? undefined
    : { idBytes, boot, first, count, kind: length > 5 ? reader.peek() : OfferKind.plain };
}

/** `[18, origin, boot, before, age]` */
export function writeBackfillRequest(
  writer: MessagePackWriter,
  stream: StreamName,
  before: number,
  ageMs: number,
): Uint8Array {
  return write(writer, Frame.backfillRequest, stream, before, ageMs);
}

/** Undefined if malformed. */
export function readBackfillRequest(
  reader: MessagePackReader,
): (StreamName & { before: number; ageMs: number }) | undefined {
  const [idBytes, boot, before, ageMs] = read(reader);
  return reader.failed ? undefined : { idBytes, boot, before, ageMs };
}

/** `[19, origin, boot, before, count]` */
export function writeBackfillReply(
  writer: MessagePackWriter,
  stream: StreamName,
  before: number,
  count: number,
): Uint8Array {
  return write(writer, Frame.backfillReply, stream, before, count);
}

/** Undefined if malformed. */
export function readBackfillReply(
  reader: MessagePackReader,
): (StreamName & { before: number; count: number }) | undefined {
  const [idBytes, boot, before, count] = read(reader);
  if (count >= before) reader.fail();
  return reader.failed ? undefined : { idBytes, boot, before, count };
}

import { NODE_ID_BYTES } from '../base/node-id.js';
import type { StreamName } from './frame.js';
import type { MessagePackReader } from './message-pack-reader.js';
import type { MessagePackWriter } from './message-pack-writer.js';

/** Writes `[type, origin, boot, number, number]`: a forwarding mode, an offer, or a backfill request or reply. */
export function writeStreamControl(
  writer: MessagePackWriter,
  type: number,
  { idBytes, boot }: StreamName,
  first: number,
  second: number,
  extra = 0,
): Uint8Array {
  const elements = [type, idBytes, boot, first, second];
  return writer.frame(extra === 0 ? elements : [...elements, extra]);
}

/** Reads the elements after the type, or an entry of an IHAVE. The caller checks whether the reader has failed. */
export function readStreamControl(reader: MessagePackReader): [stream: StreamName, first: number, second: number] {
  return [{ idBytes: reader.bytesOf(NODE_ID_BYTES), boot: reader.uint() }, reader.uint(), reader.uint()];
}

/** An offer's optional last element. Without it, the offer is a plain one. */
export const OfferKind = {
  plain: 0,
  /** The origin serves the message only if no forwarder offers it in time. */
  standby: 1,
  /** A forwarder now has the whole message. */
  complete: 2,
} as const;

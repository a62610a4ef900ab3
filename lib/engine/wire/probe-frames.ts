import { NODE_ID_BYTES, type NodeId, nodeIdFromBytes, nodeIdToBytes } from '../base/node-id.js';
import { Frame } from './frame.js';
import type { MessagePackReader } from './message-pack-reader.js';
import type { MessagePackWriter } from './message-pack-writer.js';

/** `[13, id]` */
export function writeProbeRequest(writer: MessagePackWriter, id: NodeId): Uint8Array {
  writer.reset();
  writer.array(2);
  writer.uint(Frame.probeRequest);
  writer.bytes(nodeIdToBytes(id));
  return writer.take();
}

/** Undefined if malformed. */
export function readProbeRequest(reader: MessagePackReader): NodeId | undefined {
  const bytes = reader.bytesOf(NODE_ID_BYTES);
  return reader.failed ? undefined : nodeIdFromBytes(bytes);
}

/** `[14, id, reached]` */
export function writeProbeResult(writer: MessagePackWriter, id: NodeId, isReached: boolean): Uint8Array {
  writer.reset();
  writer.array(3);
  writer.uint(Frame.probeResult);
  writer.bytes(nodeIdToBytes(id));
  writer.uint(isReached ? 1 : 0);
  return writer.take();
}

/** Undefined if malformed. */
export function readProbeResult(reader: MessagePackReader): { id: NodeId; isReached: boolean } | undefined {
  const bytes = reader.bytesOf(NODE_ID_BYTES);
  const reached = reader.uint();
  if (reached > 1) reader.fail();
  return reader.failed ? undefined : { id: nodeIdFromBytes(bytes), isReached: reached === 1 };
}

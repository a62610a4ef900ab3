import { type NodeId, nodeIdToBytes } from '../base/node-id.js';
import { Frame } from './frame.js';
import type { MessagePackReader } from './message-pack-reader.js';
import type { MessagePackWriter } from './message-pack-writer.js';

export function writeProbeRequest(writer: MessagePackWriter, id: NodeId): Uint8Array {
  return writer.frame([Frame.probeRequest, nodeIdToBytes(id)]);
}

export function writeProbeResult(writer: MessagePackWriter, id: NodeId, isReached: boolean): Uint8Array {
  return writer.frame([Frame.probeResult, nodeIdToBytes(id), isReached ? 1 : 0]);
}

/** Undefined if malformed. */
export function readProbeResult(reader: MessagePackReader): { id: NodeId; isReached: boolean } | undefined {
  const id = reader.nodeId();
  const reached = reader.uint();
  if (reached > 1) reader.fail();
  return reader.failed ? undefined : { id, isReached: reached === 1 };
}

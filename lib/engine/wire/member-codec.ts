import { MAX_INCARNATION, MAX_SUSPECTERS, MEMBER_STATES, type MemberRecord, NOBODY } from '../base/member.js';
import { NODE_ID_BYTES, type NodeId, nodeIdToBytes } from '../base/node-id.js';
import { decodeEndpoint, encodeEndpoint } from './endpoint-codec.js';
import type { MessagePackReader } from './message-pack-reader.js';
import type { Value } from './message-pack-writer.js';

/** Longest zone name in bytes of UTF-8: long enough for cloud zone names, short enough to travel with every record. */
export const MAX_ZONE_BYTES = 64;

/** Encoded size of an id, including its header. */
const ID_BYTES = 2 + NODE_ID_BYTES;

/** Max record size: array, id, incarnation, state, IPv6 endpoint, zone, suspecters. */
export const MAX_RECORD_BYTES = 1 + ID_BYTES + 9 + 1 + (2 + 18) + (2 + MAX_ZONE_BYTES) + MAX_SUSPECTERS * ID_BYTES;

/** Elements of a record without suspecters. */
const ELEMENTS = 5;

/** An upper bound of what a record takes: a UTF-16 unit of the zone's name is at most three bytes of UTF-8. */
export function recordBytes({ zone, suspectedBy = NOBODY }: MemberRecord): number {
  const spared = MAX_ZONE_BYTES - Math.min(MAX_ZONE_BYTES, 3 * zone.length);
  return MAX_RECORD_BYTES - spared - (MAX_SUSPECTERS - suspectedBy.length) * ID_BYTES;
}

/** `[id, incarnation, state, endpoint or nil, zone, suspecter...]`. Only a suspect has suspecters, at least one. */
export function memberElements({ id, incarnation, state, endpoint, zone, suspectedBy = NOBODY }: MemberRecord): Value {
  const address = endpoint && encodeEndpoint(endpoint);
  const suspecters = suspectedBy.map(nodeIdToBytes);
  return [nodeIdToBytes(id), incarnation, MEMBER_STATES.indexOf(state), address, zone, ...suspecters];
}

/**
 * Skips trailing fields, which a later version may add. Returns undefined for a record in an unknown state, which is
 * skipped whole, and for a malformed record, which also fails the reader.
 */
export function readMemberRecord(reader: MessagePackReader): MemberRecord | undefined {
  const elements = reader.array();
  const id = reader.nodeId();
  const incarnation = reader.uint();
  const state = MEMBER_STATES[reader.uint()];
  const endpoint = reader.nil() ? undefined : decodeEndpoint(reader.bytes());
  const zone = reader.text(MAX_ZONE_BYTES);
  if (incarnation > MAX_INCARNATION || elements < ELEMENTS) reader.fail();
  const suspectedBy = state === 'suspect' ? readSuspectedBy(reader, elements - ELEMENTS) : NOBODY;
  reader.skip(elements - ELEMENTS - suspectedBy.length);
  if (reader.failed || state === undefined) return undefined;
  const record = { id, incarnation, state, endpoint, zone };
  return suspectedBy.length === 0 ? record : { ...record, suspectedBy };
}

/** The list ends at the first element that is not a node id, or after `MAX_SUSPECTERS`. */
function readSuspectedBy(reader: MessagePackReader, elements: number): NodeId[] {
  const suspectedBy: NodeId[] = [];
  while (suspectedBy.length < Math.min(elements, MAX_SUSPECTERS) && reader.isAtBytesOf(NODE_ID_BYTES)) {
    suspectedBy.push(reader.nodeId());
  }
  if (suspectedBy.length === 0) reader.fail();
  return suspectedBy;
}

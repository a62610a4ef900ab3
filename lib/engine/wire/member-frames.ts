import { MAX_FRAME_BYTES, NO_BYTES } from '../base/limits.js';
import type { MemberRecord } from '../base/member.js';
import { NODE_ID_BYTES, type NodeId, nodeIdToBytes } from '../base/node-id.js';
import { Frame } from './frame.js';
import { MAX_RECORD_BYTES, memberElements, recordBytes } from './member-codec.js';
import type { MessagePackWriter } from './message-pack-writer.js';

/** Max records per frame. The array header takes at most three bytes. */
const MAX_RECORDS = 64;

/** Array header of three bytes, type, `next`. */
const FRAME_HEAD_BYTES = 3 + 1 + 2 + NODE_ID_BYTES;

/** Packs the records into as few update frames as possible. */
export function writeUpdates(
  writer: MessagePackWriter,
  records: readonly MemberRecord[],
  maxBytes = MAX_FRAME_BYTES,
): Uint8Array[] {
  const frames: Uint8Array[] = [];
  for (let from = 0; from < records.length;) {
    const count = countThatFit(records, from, maxBytes);
    frames.push(writer.frame([Frame.membershipUpdates, ...records.slice(from, from + count).map(memberElements)]));
    from += count;
  }
  return frames;
}

/** Requests the members whose ids follow `after`, or the first ones if it is undefined. */
export function writeMembersRequest(writer: MessagePackWriter, after: NodeId | undefined): Uint8Array {
  return writer.frame([Frame.membersRequest, after === undefined ? NO_BYTES : nodeIdToBytes(after)]);
}

/** Writes a page from `position` on, and returns the position after it. The first page starts with `own`. */
export function writeMembersPage(
  writer: MessagePackWriter,
  live: readonly MemberRecord[],
  position: number,
  own: MemberRecord | undefined,
  maxBytes = MAX_FRAME_BYTES,
): { frame: Uint8Array; end: number } {
  const first = own === undefined ? [] : [own];
  const end = position + countThatFit(live, position, maxBytes, first.length);
  const next = end < live.length ? nodeIdToBytes(live[end - 1]!.id) : undefined;
  const records = first.concat(live.slice(position, end));
  return { frame: writer.frame([Frame.membersPage, next, ...records.map(memberElements)]), end };
}

function countThatFit(records: readonly MemberRecord[], from: number, maxBytes: number, taken = 0): number {
  const room = maxBytes - FRAME_HEAD_BYTES;
  let bytes = taken * MAX_RECORD_BYTES;
  let count = 0;
  while (from + count < records.length && taken + count < MAX_RECORDS) {
    bytes += recordBytes(records[from + count]!);
    if (bytes > room) break;
    count++;
  }
  return count;
}

import { type NodeId, nodeIdToBytes } from '../base/node-id.js';
import type { MessagePackReader } from './message-pack-reader.js';
import type { MessagePackWriter } from './message-pack-writer.js';
import { Frame } from './frame.js';

/** A node's position in one origin's stream, as sent to a link. */
export interface PositionRecord {
  readonly id: NodeId;
  readonly boot: number;
  /** Highest sequence known to exist, and a lower bound of its age in ms. */
  readonly highest: number;
  readonly ageMs: number;
  /** The sender expects nothing more up to this sequence. */
  readonly settled: number;
  /** Highest sequence that has left some node's repair cache. */
  readonly expired: number;
  /** Highest sequence that the sender knows to precede the receiver's join. */
  readonly baseline: number;
  /** Whether the next sequence, if there is one, reached the sender after the receiver's join. */
  readonly isExact: boolean;
  /** Whether positions were kept from the stream's first segment on. */
  readonly isTracked: boolean;
}

const ELEMENTS = 8;
const EXACT = 1;
const TRACKED = 2;

/** Leaves room to count on from any accepted sequence without losing integer precision. */
const MAX_SEQUENCE = 2 ** 52;

/** `[origin, boot, highest, age, settled, expired, baseline, flags]`: 74 bytes at most, typically 36. */
export function positionElements(record: PositionRecord): (Uint8Array | number)[] {
  const { id, boot, highest, ageMs, settled, expired, baseline } = record;
  const flags = (record.isExact ? EXACT : 0) | (record.isTracked ? TRACKED : 0);
  return [nodeIdToBytes(id), boot, highest, ageMs, settled, expired, baseline, flags];
}

/** Undefined when the record is malformed, which fails the reader, or when its sequences contradict each other. */
export function readPositionRecord(reader: MessagePackReader): PositionRecord | undefined {
  const length = reader.array();
  const id = reader.nodeId();
  const boot = reader.uint();
  const highest = reader.uint();
  const ageMs = reader.uint();
  const settled = reader.uint();
  const expired = reader.uint();
  const baseline = reader.uint();
  const flags = reader.uint();
  if (length < ELEMENTS) reader.fail();
  for (let i = ELEMENTS; i < length && !reader.failed; i++) reader.skip();
  if (reader.failed || highest > MAX_SEQUENCE || Math.max(1, settled, expired, baseline) > highest) return undefined;
  const isExact = (flags & EXACT) !== 0;
  return { id, boot, highest, ageMs, settled, expired, baseline, isExact, isTracked: (flags & TRACKED) !== 0 };
}

export function writePositions(
  writer: MessagePackWriter,
  pageId: number,
  records: readonly PositionRecord[],
): Uint8Array {
  return writer.frame([Frame.positions, pageId, records.map(positionElements)]);
}

/** Calls `onRecord` for each valid record, and returns the page's id. Undefined if malformed. */
export function readPositions(
  reader: MessagePackReader,
  onRecord: (record: PositionRecord) => void,
): number | undefined {
  const pageId = reader.uint();
  for (let left = reader.array(); left > 0 && !reader.failed; left--) {
    const record = readPositionRecord(reader);
    if (record !== undefined) onRecord(record);
  }
  return reader.failed ? undefined : pageId;
}

interface PositionsAck {
  readonly pageId: number;
  /** Time since the sender joined. */
  readonly memberForMs: number;
  /** The sender's position in the receiver's stream. */
  readonly received: number;
}

export function writePositionsAck(writer: MessagePackWriter, ack: PositionsAck): Uint8Array {
  return writer.frame([Frame.positionsAck, ack.pageId, ack.memberForMs, ack.received]);
}

/** Undefined if malformed. */
export function readPositionsAck(reader: MessagePackReader): PositionsAck | undefined {
  const ack = { pageId: reader.uint(), memberForMs: reader.uint(), received: reader.uint() };
  return reader.failed ? undefined : ack;
}

import { NODE_ID_BYTES, type NodeId } from '../../../engine/index.js';

/** A member that has joined, returned or changed its interest within this many ms may be unknown to an emitter. */
export const UNNOTICED_MS = 30_000;

/** The emitter's id, the kind (1 byte), and the time at the keeper (4). */
const HEADER_BYTES = NODE_ID_BYTES + 5;

/** One message of a farewell: `preamble`, `eventPositions` or `events`. */
export interface FarewellPart {
  readonly kind: number;
  readonly id: number;
  readonly body: Uint8Array;
}

export interface KeptPart extends FarewellPart {
  readonly origin: NodeId;
  /** How long the keeper has had it, ms. The ages in the body are too low by that. */
  readonly keptMs: number;
}

export function encodeOrigin(origin: NodeId): Buffer {
  return Buffer.from(origin, 'hex');
}

/** Undefined if malformed. */
export function decodeOrigin(body: Uint8Array | undefined): NodeId | undefined {
  if (body === undefined || body.length < NODE_ID_BYTES) return undefined;
  return Buffer.from(body.subarray(0, NODE_ID_BYTES)).toString('hex');
}

export function encodePart(origin: NodeId, { kind, body }: FarewellPart, keptMs: number): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.write(origin, 'hex');
  header[NODE_ID_BYTES] = kind;
  header.writeUInt32BE(Math.floor(keptMs), NODE_ID_BYTES + 1);
  return Buffer.concat([header, body]);
}

/** Undefined if malformed. Copies the body. */
export function decodePart(id: number, bytes: Uint8Array | undefined): KeptPart | undefined {
  if (bytes === undefined || bytes.length < HEADER_BYTES) return undefined;
  const keptMs = Buffer.from(bytes.subarray(NODE_ID_BYTES + 1, HEADER_BYTES)).readUInt32BE();
  const body = new Uint8Array(bytes.subarray(HEADER_BYTES));
  return { origin: decodeOrigin(bytes)!, kind: bytes[NODE_ID_BYTES]!, id, body, keptMs };
}

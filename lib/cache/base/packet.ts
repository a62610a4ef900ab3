/** A request or reply between replicas: the length of a JSON message, that message, and the bytes of its values. */

const LENGTH_BYTES = 4;

export interface Packet<Message> {
  readonly message: Message;
  /** The serialized values, or empty. */
  readonly body: Uint8Array;
}

/**
 * JSON has no infinities, so the largest numbers stand for them. Returns a copy in which `to` replaces `from`, with either
 * sign. A replacer or reviver would do the same, but makes JSON several times slower.
 */
function swapNumbers(value: unknown, from: number, to: number): unknown {
  if (typeof value === 'number') return Math.abs(value) === from ? Math.sign(value) * to : value;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(item => swapNumbers(item, from, to));
  const copy: Record<string, unknown> = { ...value };
  for (const name of Object.keys(copy)) copy[name] = swapNumbers(copy[name], from, to);
  return copy;
}

export function encodePacket(message: object, body: Uint8Array = new Uint8Array()): Uint8Array {
  const json = Buffer.from(JSON.stringify(swapNumbers(message, Infinity, Number.MAX_VALUE)));
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(json.length);
  return Buffer.concat([length, json, body]);
}

/** Copies the body. Throws if the payload is malformed. */
export function decodePacket<Message>(payload: Uint8Array): Packet<Message> {
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
  const end = LENGTH_BYTES + bytes.readUInt32BE();
  const message = swapNumbers(JSON.parse(bytes.toString('utf8', LENGTH_BYTES, end)), Number.MAX_VALUE, Infinity);
  return { message: message as Message, body: new Uint8Array(bytes.subarray(end)) };
}

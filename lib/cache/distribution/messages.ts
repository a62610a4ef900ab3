/** The requests between a reader and a key's home. See docs/internals/protocol/cache.md. */

const LENGTH_BYTES = 4;

/** A `Basis` with relative times. It is a tuple, because a header can have thousands. */
export type SentBasis = readonly [
  tags: readonly string[],
  startedMs: number,
  handlerStartedMs: number,
  sourceLagMs: number,
];

/** Describes a loaded value. Its times are in ms from the start of the lease, so no clock time travels. */
export interface ValueHeader {
  readonly fingerprint?: string;
  readonly own: SentBasis;
  readonly inherited: readonly SentBasis[];
  /** Whether `inherit: false` has left out the tags of inner entries. */
  readonly omitsInherited: boolean;
  /** As in `Entry`. */
  readonly loadedMs: number;
  readonly freshUntilMs: number;
  readonly trustedUntilMs: number;
  readonly recheckMs: number;
}

/** On the node's clock and on `performance.now()`, which differ in tests. */
export interface Age {
  readonly nodeMs: number;
  readonly processMs: number;
}

export interface FetchQuestion {
  readonly type: 'fetch';
  readonly id: string;
  readonly maxAgeMs: number;
  /** Set if the reader's own loader has begun, and so cannot have a lease. */
  readonly isRacing?: boolean;
}

export interface ValueAnswer {
  readonly type: 'value';
  /** The age of the value's lease when the question arrived. */
  readonly age: Age;
  readonly header: ValueHeader;
}

export type Question =
  | FetchQuestion
  | { readonly type: 'renew' | 'release'; readonly id: string; readonly lease: number }
  | { readonly type: 'offer'; readonly id: string; readonly lease: number; readonly header: ValueHeader };

export type Answer =
  | ValueAnswer
  | { readonly type: 'granted'; readonly lease: number }
  | { readonly type: 'pending' }
  | { readonly type: 'declined' };

export interface Packet<Message> {
  readonly message: Message;
  /** The serialized value, or empty. */
  readonly body: Uint8Array;
}

/** JSON has no infinities, so the largest numbers stand for them. */
function limitNumber(value: number): number {
  return Math.abs(value) === Infinity ? Math.sign(value) * Number.MAX_VALUE : value;
}

function restoreNumber(value: number): number {
  return Math.abs(value) === Number.MAX_VALUE ? Math.sign(value) * Infinity : value;
}

/** Returns a copy. A replacer or reviver would do the same, but makes JSON several times slower. */
function mapNumbers(value: unknown, map: (value: number) => number): unknown {
  if (typeof value === 'number') return map(value);
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(item => mapNumbers(item, map));
  const copy: Record<string, unknown> = { ...value };
  for (const name of Object.keys(copy)) copy[name] = mapNumbers(copy[name], map);
  return copy;
}

export function encodePacket(message: Question | Answer, body: Uint8Array = new Uint8Array()): Uint8Array {
  const json = Buffer.from(JSON.stringify(mapNumbers(message, limitNumber)));
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(json.length);
  return Buffer.concat([length, json, body]);
}

/** Copies the body. Throws if the payload is malformed. */
export function decodePacket<Message extends Question | Answer>(payload: Uint8Array): Packet<Message> {
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
  const end = LENGTH_BYTES + bytes.readUInt32BE();
  const message = mapNumbers(JSON.parse(bytes.toString('utf8', LENGTH_BYTES, end)), restoreNumber) as Message;
  return { message, body: new Uint8Array(bytes.subarray(end)) };
}

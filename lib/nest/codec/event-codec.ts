import { describeValue, GwyhArgumentError, GwyhMessageTooLargeError } from '../../shared/index.js';
import { EventProblem, EventTooLarge } from './event-problems.js';
import { EventReader } from './event-reader.js';
import { isError, tagOf } from './event-types.js';
import { EventWriter, ROUTED_HEAD, STRICT, type WriteRules } from './event-writer.js';
import { GwyhEncodeError } from '../errors/gwyh.errors.js';

/** Strings sent with the data, such as record headers and trace ids. */
export type EventMetadata = Readonly<Record<string, string>>;

/** An event as it travels: a MessagePack array `[pattern]`, `[pattern, data]` or `[pattern, data, metadata]`. */
export interface GossipEvent {
  /** An object pattern is given as JSON. */
  readonly pattern: string;
  /** As the emitter's serializer left it. */
  readonly data: unknown;
  /** The headers, if there are any. */
  readonly metadata?: EventMetadata | undefined;
}

/**
 * Options of `encodeEvent()`.
 *
 * @publicApi
 */
export interface EncodeOptions {
  /** The size limit in bytes, such as `node.maxMessageBytes`. Default: none. */
  readonly maxBytes?: number;
  /**
   * `strict` refuses every value that cannot arrive intact. `lenient` omits functions, as `emit()` does, and refuses a
   * value that would arrive without its data, such as a Promise. `lossy` sends that as `{}`. Default: `'strict'`.
   */
  readonly payloads?: 'strict' | 'lenient' | 'lossy';
  /** Called for each class instance without a `toJSON()` of its own. Returns what to send instead, or `undefined`. */
  readonly replace?: (instance: object) => unknown;
}

// Shared between events to avoid allocation. Reading runs no user code, so it is never re-entered.
const writer = new EventWriter();
const reader = new EventReader(new Uint8Array());
/** Element count of the event being read. */
let elements = 0;

/**
 * Encodes an event as `emit()` does, for `decodeEvent()`. See docs/reference/payloads.md.
 *
 * @throws GwyhEncodeError with the path to a value that cannot be sent.
 * @throws GwyhMessageTooLargeError as soon as the event passes `maxBytes`.
 * @publicApi
 */
export function encodeEvent(
  pattern: string,
  data?: unknown,
  metadata?: EventMetadata,
  { maxBytes, payloads = 'strict', replace }: EncodeOptions = {},
): Uint8Array {
  if (typeof pattern !== 'string') throw new GwyhArgumentError('pattern', pattern, 'use a string.');
  return Buffer.from(writeEvent(pattern, data, metadata, maxBytes, 'emit', { payloads, isReply: false, replace }));
}

/** Like `encodeEvent()`, but into a shared buffer: use or copy the result before the next call. */
export function writeEvent(
  pattern: string,
  data: unknown,
  metadata?: EventMetadata,
  maxBytes = Infinity,
  action: 'emit' | 'send' = 'emit',
  rules: WriteRules = STRICT,
): Uint8Array {
  if (metadata !== undefined && !isMetadata(metadata)) {
    const problem = 'headers and metadata must be a plain object with string values';
    throw new GwyhEncodeError(pattern, problem, undefined, action);
  }
  try {
    return writer.event(pattern, data, metadata, maxBytes, rules);
  } catch (error) {
    throw toPublicError(error, pattern, maxBytes, action);
  }
}

/**
 * Starts reading an event and returns its pattern. If the event has a handler, call `readData` and then `readMetadata`.
 * All three throw a RangeError on malformed input. Their results share no memory with `bytes`.
 */
export function readPattern(bytes: Uint8Array, start: number, end: number): string {
  reader.reset(bytes, start, end);
  elements = reader.arrayHeader();
  const pattern = elements > 0 ? reader.recurringValue() : undefined;
  if (typeof pattern !== 'string') throw new RangeError('the event has no pattern');
  return pattern;
}

/** Whether the event's emitter has also sent it to the queue groups. */
export function isRouted(bytes: Uint8Array, start: number): boolean {
  return bytes[start] === ROUTED_HEAD;
}

export function readData(): unknown {
  return elements > 1 ? reader.value() : undefined;
}

/** Skips what a later version may add: headers that are not strings, and elements after the metadata. */
export function readMetadata(): EventMetadata | undefined {
  reader.skipsUnknownTypes = true;
  const metadata = elements > 2 ? reader.value() : undefined;
  if (elements <= 3 && !reader.atEnd) throw new RangeError('unexpected bytes follow the event');
  if (metadata === undefined || metadata === null) return undefined;
  if (typeof metadata !== 'object' || Array.isArray(metadata)) throw new RangeError('the metadata is not a map');
  if (hasOnlyStrings(metadata)) return metadata;
  return Object.fromEntries(Object.entries(metadata).filter(([, value]) => typeof value === 'string'));
}

/**
 * The whole event in a payload. Throws a RangeError if the payload is malformed.
 *
 * @publicApi
 */
export function decodeEvent(payload: Uint8Array): GossipEvent {
  const pattern = readPattern(payload, 0, payload.length);
  const data = readData();
  const metadata = readMetadata();
  return metadata === undefined ? { pattern, data } : { pattern, data, metadata };
}

/**
 * The pattern of an event, without the cost of decoding its data. Throws a RangeError if the payload has none.
 *
 * @publicApi
 */
export function decodeEventPattern(payload: Uint8Array): string {
  return readPattern(payload, 0, payload.length);
}

/** Like `readData()` followed by `readMetadata()`, but gives each error its name and message, not enumerable. */
export function readReplyData(): unknown {
  const errors = (reader.errors = elements > 3 ? ([] as object[]) : undefined);
  let data: unknown;
  try {
    data = readData();
  } finally {
    reader.errors = undefined;
  }
  readMetadata();
  const texts = errors && reader.value();
  if (!Array.isArray(texts)) return data;
  for (const [i, error] of errors!.entries()) {
    for (const [key, value] of Object.entries({ name: texts[2 * i], message: texts[2 * i + 1] })) {
      if (typeof value === 'string' && !Object.hasOwn(error, key))
        Object.defineProperty(error, key, { value, writable: true, configurable: true });
    }
  }
  return data;
}

/** Estimated memory of the event that was decoded last, bytes. */
export function decodedBytes(payload: Uint8Array): number {
  return payload.length + reader.structureBytes;
}

function isMetadata(value: unknown): value is EventMetadata {
  return tagOf(value) === '[object Object]' && hasOnlyStrings(value as object);
}

function hasOnlyStrings(value: object): value is EventMetadata {
  return Object.values(value).every(text => typeof text === 'string');
}

function toPublicError(error: unknown, pattern: string, maxBytes: number, action: 'emit' | 'send'): Error {
  if (!(error instanceof EventProblem)) {
    // Thrown by a getter or a toJSON().
    return new GwyhEncodeError(pattern, isError(error) ? error.message : String(error), { cause: error }, action);
  }
  // The problem is not passed on as the cause: it references the data, which would end up in logs.
  const cycle = error.describeCycle();
  if (cycle !== undefined || !(error instanceof EventTooLarge))
    return new GwyhEncodeError(pattern, cycle ?? error.describe(), undefined, action);
  return tooLargeError(pattern, error.bytes, maxBytes, action);
}

/** @param bytes A lower bound of the message's size. */
export function tooLargeError(pattern: string, bytes: number, maxBytes: number, action: 'emit' | 'send'): Error {
  const tooLarge = new GwyhMessageTooLargeError(bytes, maxBytes);
  tooLarge.message =
    `Cannot ${action} ${describeValue(pattern)}: the message has at least ${bytes} bytes, and the limit is ${maxBytes}. ` +
    'Send less data, or raise "maxMessageBytes" on every node.';
  Error.captureStackTrace(tooLarge);
  return tooLarge;
}

import { types } from 'node:util';
import { allocateKept } from '../base/kept-bytes.js';
import { PREAMBLE_KIND } from '../../engine/index.js';
import { fitsBytes, GwyhArgumentError, GwyhOptionsError } from '../../shared/index.js';

/** Kinds of unicast messages. Unknown kinds are ignored. See docs/internals/protocol/unicast.md. */
export const Kind = {
  request: 1,
  cancel: 2,
  keepAlive: 3,
  drainingAck: 4,
  reply: 5,
  lastReply: 6,
  complete: 7,
  failed: 8,
  tooLarge: 9,
  noHandler: 10,
  busy: 11,
  unknownRequest: 12,
  draining: 13,
  have: 14,
  want: 15,
  profiles: 16,
  oneWay: 24,
  groupEvent: 32,
  groupCheck: 33,
  groupRelease: 34,
  groupDone: 35,
  groupRefused: 36,
  groupDropped: 37,
  groupUnknown: 38,
  groupLeaving: 39,
  groupLeavingAck: 40,
  groupRegister: 41,
  groupRegistered: 42,
  groupsVacant: 43,
  groupWithdraw: 44,
  eventsSkipped: 45,
  eventsSkippedAck: 46,
  groupEventWithHeader: 47,
  events: 48,
  eventProgress: 49,
  eventPositions: 50,
  eventsRepair: 51,
  groupWaiting: 52,
  groupStarted: 53,
  groupRoom: 54,
  groupRecall: 55,
  groupOffer: 56,
  groupHandOver: 57,
  groupAdopted: 58,
  groupDeclined: 59,
  eventOutcome: 60,
  eventWithdraw: 61,
  eventCheck: 62,
  eventStatus: 63,
  groupsAdopted: 65,
  deadLetter: 66,
  deadLetterTaken: 67,
  deadLetterRefused: 68,
  deadLetterDropped: 69,
  deadLettersTo: 70,
  preamble: PREAMBLE_KIND,
  farewellPart: 72,
  farewellEnd: 73,
  farewellRequest: 74,
} as const;

/** Interval at which a caller confirms its open requests. */
export const KEEP_ALIVE_MS = 2_500;

/** Estimated memory of an open request besides its payload. */
export const REQUEST_OVERHEAD_BYTES = 1_024;

export const NO_BYTES: Uint8Array = new Uint8Array(0);

const MAX_NAME_BYTES = 1_024;

export interface HandlerName {
  readonly namespace: string;
  readonly name: string;
  /** Both, separated by NUL. */
  readonly fullName: string;
  /** The start of a request's body: the length of the full name in two bytes, then that name. */
  readonly prefix: Uint8Array;
}

/** Throws a GwyhOptionsError if either part is invalid. */
export function handlerName(namespace: string, name: string): HandlerName {
  if (!isName(name) || name === '') {
    throw new GwyhArgumentError('name', name, `use a string of 1 to ${MAX_NAME_BYTES} bytes of UTF-8.`);
  }
  if (!isName(namespace) || namespace.includes('\0')) {
    throw new GwyhOptionsError('namespace', namespace, `use at most ${MAX_NAME_BYTES} bytes of UTF-8, without NUL.`);
  }
  const fullName = `${namespace}\0${name}`;
  const prefix = Buffer.from(`\0\0${fullName}`);
  prefix.writeUInt16BE(prefix.length - 2);
  return { namespace, name, fullName, prefix };
}

/** Only for looking the name up in a catalog, so it can have any length. */
export function lookupName(namespace: string, name: string): HandlerName {
  return { namespace, name, fullName: `${namespace}\0${name}`, prefix: NO_BYTES };
}

function isName(value: unknown): boolean {
  return typeof value === 'string' && fitsBytes(value, MAX_NAME_BYTES);
}

export function encodeRequest({ prefix }: HandlerName, payload: Uint8Array): Uint8Array {
  const body = allocateKept(prefix.length + payload.length);
  body.set(prefix);
  body.set(payload, prefix.length);
  return body;
}

/** Undefined if malformed. Returns `previous` if the name is the same, which saves decoding it. */
export function decodeHandlerName(body: Uint8Array, previous?: HandlerName): HandlerName | undefined {
  if (previous !== undefined && startsWith(body, previous.prefix)) return previous;
  const end = 2 + 256 * (body[0] ?? 0) + (body[1] ?? 0);
  if (end > body.length) return undefined;
  const prefix = Buffer.from(body.subarray(0, end));
  const fullName = prefix.toString('utf8', 2);
  const split = fullName.indexOf('\0');
  return split < 0
    ? undefined
    : { namespace: fullName.slice(0, split), name: fullName.slice(split + 1), fullName, prefix };
}

function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  for (let i = 0; i < prefix.length; i++) if (bytes[i] !== prefix[i]) return false;
  return true;
}

export function encodeSizes(bytes: number, limit: number): Uint8Array {
  const body = Buffer.alloc(12);
  body.writeUIntBE(bytes, 0, 6);
  body.writeUIntBE(limit, 6, 6);
  return body;
}

export function decodeSizes(body: Uint8Array): [bytes: number, limit: number] {
  const padded = Buffer.concat([body], 12);
  return [padded.readUIntBE(0, 6), padded.readUIntBE(6, 6)];
}

/** The slower second check accepts arrays from another realm, such as Jest's sandbox. */
export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || types.isUint8Array(value);
}

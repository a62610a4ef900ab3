import { NO_BYTES, type ServiceName } from './messages.js';
import { GROUP_NAMESPACE } from '../base/reserved-names.js';

/** All messages from an emitter to a member share one lane, so that events of any size stay in order. */
export const EVENT_LANE = Number.MAX_SAFE_INTEGER;

/** The same for the other direction. */
export const ANSWER_LANE = -EVENT_LANE;

/** The body of `groupDone` if a handler has failed. */
export const FAILED: Uint8Array = Uint8Array.of(1);

/** In place of a group's name, addresses a member's handlers outside groups. */
export const NO_GROUP = '';

/** Precedes a later attempt's number. No group's name contains it, so earlier releases refuse the event. */
const ATTEMPT_MARK = '\x01';

const AGE_BYTES = 6;

/** The emitter's sequence number (6 bytes) and the key's length (4). */
const HEADER_BYTES = 10;

export interface GroupMessage {
  readonly sequence: number;
  readonly group: string;
  /** From 1. */
  readonly attempt: number;
  readonly pattern: string;
  readonly payload: Uint8Array;
}

/** The name that a member must advertise to get an event. Unlike that of a request, it can have any length. */
export function groupService(group: string, pattern: string): ServiceName {
  const namespace = GROUP_NAMESPACE + group;
  return { namespace, name: pattern, key: `${namespace}\0${pattern}`, prefix: NO_BYTES };
}

export function encodeGroupMessage({ sequence, group, attempt, pattern, payload }: GroupMessage): Uint8Array {
  const key = `${attempt > 1 ? group + ATTEMPT_MARK + attempt : group}\0${pattern}`;
  const keyBytes = Buffer.byteLength(key);
  const body = Buffer.allocUnsafe(HEADER_BYTES + keyBytes + payload.length);
  body.writeUIntBE(sequence, 0, 6);
  body.writeUInt32BE(keyBytes, 6);
  body.write(key, HEADER_BYTES);
  body.set(payload, HEADER_BYTES + keyBytes);
  return body;
}

/** The body of `groupRegistered`: for how many ms the member has been in its groups. */
export function encodeAge(ms: number): Uint8Array {
  const body = Buffer.allocUnsafe(AGE_BYTES);
  body.writeUIntBE(Math.ceil(ms), 0, AGE_BYTES);
  return body;
}

/** Undefined for a member of release 0.3.0. */
export function decodeAge(body = NO_BYTES): number | undefined {
  return body.length < AGE_BYTES ? undefined : Buffer.from(body).readUIntBE(0, AGE_BYTES);
}

/** Undefined if malformed. The payload is a view of the body. */
export function decodeGroupMessage(body: Uint8Array): GroupMessage | undefined {
  if (body.length < HEADER_BYTES) return undefined;
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  const end = HEADER_BYTES + bytes.readUInt32BE(6);
  if (end > bytes.length) return undefined;
  const key = bytes.toString('utf8', HEADER_BYTES, end);
  const split = key.indexOf('\0');
  if (split < 0) return undefined;
  const sequence = bytes.readUIntBE(0, 6);
  const mark = key.lastIndexOf(ATTEMPT_MARK, split);
  const attempt = mark < 0 ? 1 : Number(key.slice(mark + 1, split));
  if (!Number.isInteger(attempt)) return undefined;
  const group = key.slice(0, mark < 0 ? split : mark);
  return { sequence, group, attempt, pattern: key.slice(split + 1), payload: body.subarray(end) };
}

/** A pattern of a group that has no member in a zone, or none of one service. */
export type Vacancy = readonly [key: string, isPattern: boolean, zone: string, vacantMs: number, service?: string];

/** The body of `groupsVacant`. Empty if malformed. */
export function decodeVacancies(body = NO_BYTES): Vacancy[] {
  try {
    return (JSON.parse(Buffer.from(body).toString()) as Vacancy[]).filter(
      ([key, isPattern, zone, ms, service = '']) =>
        typeof service === 'string' &&
        key.startsWith(GROUP_NAMESPACE) &&
        typeof isPattern === 'boolean' &&
        typeof zone === 'string' &&
        ms >= 0,
    );
  } catch {
    return [];
  }
}

/** A Keyv gives its store `{ value, expires }`, usually as JSON. The expiry is kept apart, since clocks differ. */
import type { Entry } from './store-entries.js';

const START = '{"value":';
const END = /(?:,"expires":([\d.]+))?\}$/;
const MAX_END_LENGTH = 50;

/** @param expiresAt applies to a text in another format. */
export function openEnvelope(data: unknown, expiresAt: number): Entry {
  if (typeof data !== 'string') return { value: (data as Partial<Entry> | undefined)?.value, expiresAt };
  const end = data.startsWith(START) ? END.exec(data.slice(-MAX_END_LENGTH)) : null;
  return { value: end === null ? data : data.slice(0, -end[0].length), expiresAt, isText: true };
}

export function closeEnvelope({ value, expiresAt, isText }: Entry): { value: unknown; expires: unknown } | string {
  const expires = expiresAt === Infinity ? undefined : expiresAt;
  if (!isText) return { value, expires };
  const text = value as string;
  if (!text.startsWith(START)) return text;
  return expires === undefined ? `${text}}` : `${text},"expires":${expires}}`;
}

/** Whether the entry is JSON with an object, which may have lost its class. */
export function mayLackClass({ value, isText }: Entry): boolean {
  return isText === true && (value as string).includes('{', 1);
}

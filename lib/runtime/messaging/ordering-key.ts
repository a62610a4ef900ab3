import { fitsBytes, fitsDigits, GwyhOptionsError, maskKey } from '../../shared/index.js';

/** A key travels as an event's last header, so that every carrier keeps it. */
export const ORDERING_KEY_HEADER = 'gwyh-key';

/** Up to this size, the key's MessagePack head is no valid UTF-8. So no other header's text can pass for a key. */
export const MAX_ORDERING_KEY_BYTES = 127;

const FIXSTR = 0xa0;
const MAX_FIXSTR_BYTES = 31;
const STR_8 = 0xd9;
const FIXARRAY = 0x90;
const ARRAY_16 = 0xdc;

/** Up to this length, a loop reads ASCII faster than a call into the decoder. */
const MAX_LOOPED_BYTES = 12;

/** An event with headers has this many elements. */
const ELEMENTS = 3;

const NAME = Buffer.concat([Uint8Array.of(FIXSTR + ORDERING_KEY_HEADER.length), Buffer.from(ORDERING_KEY_HEADER)]);

/** A number stands for its text. Throws a GwyhOptionsError. */
export function parseOrderingKey(value: unknown): string {
  if (Number.isFinite(value)) return String(value);
  const text = typeof value === 'bigint' && fitsDigits(value, MAX_ORDERING_KEY_BYTES) ? String(value) : value;
  if (typeof text === 'string' && text !== '' && fitsBytes(text, MAX_ORDERING_KEY_BYTES) && !/\p{Cs}/u.test(text))
    return text;
  const fix = `use a number, or a string of 1 to ${MAX_ORDERING_KEY_BYTES} bytes. ${remedyFor(value)}`;
  throw new GwyhOptionsError('key', typeof value === 'string' ? maskKey(value) : value, fix);
}

function remedyFor(key: unknown): string {
  if (key === null || key === undefined || key === '') return 'If the message has no key, do not set one.';
  if (ArrayBuffer.isView(key)) return "Convert a Buffer with toString(), or with toString('hex') if it is not text.";
  return 'Hash a longer one.';
}

/** Reads the key from the end of an encoded event, without decoding its data. */
export function readOrderingKey(bytes: Uint8Array, start = 0, end = bytes.length): string | undefined {
  const elements = bytes[start] === ARRAY_16 ? bytes[start + 2]! : bytes[start]! - FIXARRAY;
  if (elements !== ELEMENTS) return undefined;
  for (let length = 1; length <= MAX_ORDERING_KEY_BYTES && end - length - NAME.length > start; length++) {
    const textAt = end - length;
    const isShort = length <= MAX_FIXSTR_BYTES;
    const hasHead = isShort
      ? bytes[textAt - 1] === FIXSTR + length
      : bytes[textAt - 1] === length && bytes[textAt - 2] === STR_8;
    if (hasHead && endsWithName(bytes, textAt - (isShort ? 1 : 2))) return readText(bytes, textAt, end);
  }
  return undefined;
}

function readText(bytes: Uint8Array, start: number, end: number): string {
  let text = '';
  let at = start;
  if (end - start <= MAX_LOOPED_BYTES) while (at < end && bytes[at]! < 0x80) text += String.fromCharCode(bytes[at++]!);
  return at === end ? text : Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString();
}

function endsWithName(bytes: Uint8Array, end: number): boolean {
  for (let i = 0; i < NAME.length; i++) if (bytes[end - NAME.length + i] !== NAME[i]) return false;
  return true;
}

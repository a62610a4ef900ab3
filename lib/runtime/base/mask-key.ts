import { createHash } from 'node:crypto';
import { hideSecrets } from './hide-secrets.js';
import { cutText } from './text-size.js';

/** Long enough for a token, and in the alphabet of one: hex, base64, a UUID or a JWT, also if URL-encoded. */
const CANDIDATE = /[\w+/=.~%-]{16,}/g;
const PART = /[a-z\d]+/gi;

/** What a programmer writes: `products`, `findById`, `v2`, `GET` or a small number. */
const WORD = /^(?:[A-Z]?[a-z]{1,15}(?:[A-Z][a-z]{2,15}|By|Id|Of|To|In)*\d?|[A-Z]{2,12}|\d{1,10})$/;

/** Less than a candidate, because the start of a token may look like a word. */
const MIN_MASKED_LENGTH = 12;
const SHOWN_LENGTH = 4;
const HASH_LENGTH = 6;

const MAX_READ_LENGTH = 4_096;
const MAX_KEY_LENGTH = 256;

/** A cache key, tag or ordering key for a log, an error, a span or a status reply. */
export function maskKey(key: string): string {
  return cutText(maskTokens(key.slice(0, MAX_READ_LENGTH)), MAX_KEY_LENGTH);
}

/** Keeps words and short ids. Of a token it keeps the start, and adds a hash so that different keys stay apart. */
export function maskTokens(text: string): string {
  return hideSecrets(text.replace(CANDIDATE, maskAfterWords));
}

/** Masks up to the end, because a `/` or `-` may be part of the token. */
function maskAfterWords(text: string): string {
  const wordsEnd = [...text.matchAll(PART)].find(([part]) => !WORD.test(part))?.index ?? text.length;
  const rest = text.slice(wordsEnd);
  const looksRandom = /[a-z]/.test(rest) && /[A-Z]/.test(rest) && /\d/.test(rest);
  if (rest.length < MIN_MASKED_LENGTH && !looksRandom) return text;
  const start = Math.min(wordsEnd, text.length - MIN_MASKED_LENGTH);
  const hash = createHash('sha256').update(text.slice(start)).digest('hex');
  return `${text.slice(0, start + SHOWN_LENGTH)}…${hash.slice(0, HASH_LENGTH)}`;
}

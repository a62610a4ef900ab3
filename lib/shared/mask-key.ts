import { createHmac, randomBytes } from 'node:crypto';
import { hideSecrets } from './hide-secrets.js';

/** Long enough for a token, and in the alphabet of one: hex, base64, a UUID or a JWT, also if URL-encoded. */
const CANDIDATE = /[\w+/=.~%-]{16,}/g;
const PART = /[a-z\d]+/gi;

/** What a programmer writes: `products`, `findById`, `v2`, `GET` or a small number. */
const WORD = /^(?:[A-Z]?[a-z]{1,15}(?:[A-Z][a-z]{2,15}|By|Id|Of|To|In)*\d?|[A-Z]{2,12}|\d{1,10})$/;

/** Less than a candidate, because the start of a token may look like a word. */
const MIN_MASKED_LENGTH = 12;
const SHOWN_LENGTH = 4;
const HASH_LENGTH = 6;

/** The start of a key that leads to the code, such as `user:` or `/users/`. Not the start of an email address. */
const FIRST_WORD = /^(?![^:/?=]{0,64}@)\/?([a-z]{1,32})(?:[:/?#=|._-]|(?=\d{0,3}$|\[))/i;

/** What may follow the first word: a small number, or the mark of a wrong value. */
const IMPERSONAL = /^(?:\d{0,3}|undefined|\[object \w{1,30}\])$/;

/** A key may begin with Keyv's default namespace, and with the number of a tenant. */
const PREFIX = /^(?:keyv:)?(?:\d{1,20}:){0,4}/;

/** An address, or a digit other than one at the end of a word, as in `v2`. */
const ID = /@|(?<![a-z])\d|\d[a-z\d]/i;

/** No programmer writes a longer name. */
const MAX_NAME_LENGTH = 200;

/** Shorter parts of a key also occur in a text by chance. */
const MIN_HIDDEN_PART_LENGTH = 4;

/** Without a secret, a phone number could be found by hashing all of them. One for the process, because errors have no node. */
let secret: Uint8Array = randomBytes(32);

/** Makes the hashes equal on all instances with this cluster key. The node that calls it last decides. */
export function maskWith(clusterSecret: Uint8Array): void {
  secret = createHmac('sha256', clusterSecret).update('gwyh masks').digest();
}

/** A cache key, tag, namespace or ordering key for a log, an error, a span or a status: its first word, and a hash. */
export function maskKey(key: string): string {
  const start = startOf(key);
  const shown = start.replace(/\d{4,}/g, '…');
  return shown === start && IMPERSONAL.test(key.slice(start.length)) ? key : `${shown}…${hashOf(key)}`;
}

/** The name of a property. An object may be keyed by tokens or addresses. */
export function maskProperty(name: string): string {
  return holdsId(name) ? maskKey(name) : name;
}

/** Whether a name has more than the words that a programmer writes. */
export function holdsId(name: string): boolean {
  return name.length > MAX_NAME_LENGTH || ID.test(name) || maskTokens(name) !== name;
}

/** Removes from a text, such as a loader's error, what `maskKey()` hides of the key. */
export function maskKeyIn(text: string, key: string): string {
  const parts = key.slice(startOf(key).length).split(/[:/?&=|]/);
  const hidden = parts.filter(part => part.length >= MIN_HIDDEN_PART_LENGTH);
  return maskTokens(hidden.reduce((rest, part) => rest.replaceAll(part, '…'), text));
}

function startOf(key: string): string {
  const [prefix] = PREFIX.exec(key)!;
  const [start, word] = FIRST_WORD.exec(key.slice(prefix.length)) ?? [];
  return start !== undefined && (WORD.test(word!) || word!.length === 1) ? prefix + start : '';
}

function hashOf(text: string): string {
  return createHmac('sha256', secret).update(text).digest('hex').slice(0, HASH_LENGTH);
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
  return `${text.slice(0, start + SHOWN_LENGTH)}…${hashOf(text.slice(start))}`;
}

import { fitsBytes, GwyhOptionsError, MAX_PARSED_LENGTH, parseJson } from '../../shared/index.js';
import { unquote } from './spelling.js';

/**
 * Labels of a member, such as `{ role: 'api' }`.
 *
 * @publicApi
 */
export type Tags = Readonly<Record<string, string>>;

export const NO_TAGS: Tags = Object.freeze({});

const MAX_TAGS_BYTES = 4_096;
const SIZE_FIX = `use tags of at most ${MAX_TAGS_BYTES} bytes in total, as JSON.`;

/** Text up to the next comma or line break that is not in a quoted value. */
const PAIR = /(?:=[ \t]*(?:"[^"]*"|'[^']*')|[^,\r\n])+/g;

/** Accepts an object, its JSON, or `name=value,name=value`. Returns a frozen copy. */
export function parseTags(value: unknown, source: string): Tags {
  if (typeof value === 'string' && value.length > MAX_PARSED_LENGTH)
    throw new GwyhOptionsError(source, value, SIZE_FIX);
  const tags = typeof value === 'string' ? fromText(unquote(value), source) : value;
  if (!isTags(tags)) {
    throw new GwyhOptionsError(source, value, 'use an object of strings, or text such as "role=api,tier=1".');
  }
  const characters = Object.entries(tags).reduce((sum, [name, text]) => sum + name.length + text.length, 0);
  if (characters > MAX_TAGS_BYTES || !fitsBytes(JSON.stringify(tags), MAX_TAGS_BYTES)) {
    throw new GwyhOptionsError(source, tags, SIZE_FIX);
  }
  return Object.freeze({ ...tags });
}

export function isTags(value: unknown): value is Tags {
  if (Object.prototype.toString.call(value) !== '[object Object]') return false;
  return Object.entries(value as object).every(([name, text]) => name !== '' && typeof text === 'string');
}

function fromText(text: string, source: string): unknown {
  if (text.startsWith('{')) return parseJson(text);
  const invalid = (fix: string): Error => new GwyhOptionsError(source, text, fix);
  const tags = new Map<string, string>();
  for (const pair of text.match(PAIR) ?? []) {
    if (pair.trim() === '') continue;
    const [name, value] = unquote(pair).split(/=(.*)/s, 2);
    if (value === undefined) return undefined;
    if (unquote(value) === value.trim() && /[\s;][^\s;=]+\s*=/.test(value.trim())) {
      throw invalid('a space or semicolon could separate tags or belong to a value. Use commas, or quote the value.');
    }
    if (tags.has(unquote(name))) throw invalid('a name occurs twice. Give each tag one value.');
    tags.set(unquote(name), unquote(value));
  }
  return Object.fromEntries(tags);
}

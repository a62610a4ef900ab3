import { GwyhOptionsError, MAX_PARSED_LENGTH, parseJson } from '../../shared/index.js';

/** Removes surrounding whitespace and one pair of quotes, which `docker run --env-file` and similar tools keep. */
export function unquote(text: string): string {
  if (text.length > MAX_PARSED_LENGTH) return text;
  const trimmed = text.trim();
  return /^(?:"[^"]*"|'[^']*'|“[^”]*”|‘[^’]*’)$/.test(trimmed) ? trimmed.slice(1, -1).trim() : trimmed;
}

/** Empty text counts as unset, because deployment tools pass on variables that they have no value for. */
export function isUnset(value: unknown): boolean {
  return value === undefined || value === null || (typeof value === 'string' && unquote(value) === '');
}

export function parseJsonArray(text: string): unknown[] | undefined {
  const value = parseJson(text.trim().replace(/^(["'])(\[.*\])\1$/s, '$2'));
  return Array.isArray(value) ? value : undefined;
}

/**
 * Reads a JSON array, or splits a list, which YAML prints as [a, b]. Refuses `ambiguous` text, which may or may not
 * separate entries, because a wrong guess at a zone or a pattern would lose events silently.
 */
export function splitList(source: string, text: string, ambiguous: RegExp, fix: string): unknown[] {
  const array = parseJsonArray(text);
  if (array !== undefined) return array;
  const list = unquote(text).replace(/^\[(.*)\]$/s, '$1');
  const entries = list.split(/[,;\r\n]/).map(unquote);
  if (entries.some(entry => ambiguous.test(entry))) throw new GwyhOptionsError(source, text, fix);
  return entries.filter(Boolean);
}

const REFERENCE = /\$\{.*\}|\$\(.*\)|\{\{.*\}\}|^\$[A-Za-z_]\w*$|^%\w+%$|^<.*>$/;
const MISSING_VALUE = /^(?:undefined|null|\[object \w+\]|(?:change|replace)[-_ ]?me)$/i;

/** Whether the text is a template's reference, or what JavaScript prints for a missing value. */
export function isPlaceholder(text: string): boolean {
  const bare = unquote(text);
  return REFERENCE.test(bare) || MISSING_VALUE.test(bare);
}

/** Describes a probable mistake in text that is used verbatim, without quoting the text. */
export function findMistake(text: string): string | undefined {
  if (isPlaceholder(text)) return 'looks like a placeholder that was not replaced';
  if (text !== text.trim()) return 'starts or ends with whitespace or a line break';
  if (/^\[\s*["']|["']\s*\]$/.test(text)) return 'looks like part of a JSON array';
  if (/^["'“‘]|["'”’]$/.test(text)) return 'starts or ends with a quote';
  if (/[\p{Cc}\p{Cf}]/u.test(text)) return 'contains a line break or an invisible character';
  return undefined;
}

/** Enough to find a typo. The comparison takes time for each character and each known name. */
const MAX_COMPARED_LENGTH = 256;

/** The known name that `name` is probably a typo or an abbreviation of. */
export function nearestName(name: string, known: readonly string[]): string | undefined {
  const typed = foldName(name.slice(0, MAX_COMPARED_LENGTH));
  return known
    .map(candidate => ({ candidate, folded: foldName(candidate), distance: editDistance(typed, foldName(candidate)) }))
    .filter(({ folded, distance }) => distance <= 2 || folded.startsWith(typed.slice(0, 4)) || typed.includes(folded))
    .toSorted((a, b) => a.distance - b.distance)[0]?.candidate;
}

/**
 * Stricter than `nearestName()`, for places where other names are allowed: `typed` has the same letters in any order, or
 * at most one wrong letter in four.
 */
export function isTypoOf(name: string, typed: string): boolean {
  const meant = foldName(name);
  const given = foldName(typed.slice(0, MAX_COMPARED_LENGTH));
  return sortLetters(meant) === sortLetters(given) || editDistance(meant, given) <= meant.length / 4;
}

function sortLetters(text: string): string {
  return text.split('').toSorted().join('');
}

/** Ignores letter case and word separators. */
export function foldName(name: string): string {
  return name.toLowerCase().replace(/[-_\s]/g, '');
}

function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 0; i < a.length; i++) {
    const next = [i + 1];
    for (let j = 0; j < b.length; j++) next.push(Math.min(next[j] + 1, row[j + 1] + 1, row[j] + Number(a[i] !== b[j])));
    row = next;
  }
  return row[b.length];
}

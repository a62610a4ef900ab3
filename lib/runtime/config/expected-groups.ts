import { GwyhOptionsError, parseJson } from '../../shared/index.js';
import { parseService } from './application.js';
import { parseQueue } from './queue.js';
import { integer, MILLISECONDS } from './scalars.js';
import { isUnset, splitList } from './spelling.js';

/**
 * A queue group that an emitter expects, whether or not any instance has seen a member of it.
 *
 * @publicApi
 */
export interface GwyhExpectedGroup {
  /** The patterns that the group handles, as passed to `emit()`. In a string, `*` and `>` are wildcards. */
  patterns: readonly (string | number | object)[] | string;
  /**
   * How long an event waits for a member, 1 to 86,400,000 ms, or text such as `1h`. Default: 10 minutes, or
   * `requestTimeoutMs` if the application has `@OnGwyhUndelivered()`.
   */
  waitMs?: number | string | undefined;
  /**
   * The `service` of the group's members. Events for that service then wait for the group even while other handlers of
   * the service take them. Default: none.
   */
  service?: string | undefined;
}

/**
 * The `expectedGroups` option: by the name of each queue group, its patterns or a {@link GwyhExpectedGroup}.
 *
 * @publicApi
 */
export type GwyhExpectedGroups = Readonly<Record<string, GwyhExpectedGroup | GwyhExpectedGroup['patterns']>>;

type Pattern = string | number | object;

/** A validated group. It is valid input again, because the module passes its settings on to its client. */
export interface ExpectedGroup {
  readonly patterns: readonly Pattern[];
  readonly waitMs?: number | undefined;
  readonly service?: string | undefined;
}

/** One pattern of an expected group. */
export interface Expectation extends Omit<ExpectedGroup, 'patterns'> {
  readonly group: string;
  /** As it is routed. */
  readonly pattern: string;
  /** Whether it was given as a string, in which `*` and `>` are wildcards. */
  readonly isText: boolean;
}

const NAMES = ['patterns', 'waitMs', 'service'];

const SPACE_FIX = 'use commas between patterns, or an array if one has spaces or braces.';
const parseWait = integer(1, 86_400_000, MILLISECONDS);

/** Accepts an object or its JSON. Returns a copy. */
export function parseExpectedGroups(value: unknown, source: string): Readonly<Record<string, ExpectedGroup>> {
  const groups = typeof value === 'string' ? parseJson(value.trim().replace(/^(["'])(.*)\1$/s, '$2')) : value;
  if (!isObject(groups)) {
    const fix = 'use an object with the patterns of each group, or its JSON: {"mail":["order.created"]}.';
    throw new GwyhOptionsError(source, value, fix);
  }
  const parsed = new Map<string, ExpectedGroup>();
  for (const [key, group] of Object.entries(groups)) {
    const name = parseQueue(key, source);
    if (name === false) throw new GwyhOptionsError(source, key, 'use the name of a queue group as each key.');
    if (parsed.has(name)) throw new GwyhOptionsError(source, name, 'the group occurs twice. List it once.');
    parsed.set(name, parseGroup(group, `${source}.${name}`));
  }
  return Object.fromEntries(parsed);
}

/** @param normalize returns the text by which a pattern is routed. */
export function listExpectations(
  groups: Readonly<Record<string, ExpectedGroup>>,
  normalize: (pattern: Pattern) => string,
): Expectation[] {
  return Object.entries(groups).flatMap(([group, { patterns, ...rest }]) =>
    patterns.map(pattern => ({ ...rest, group, pattern: normalize(pattern), isText: typeof pattern === 'string' })),
  );
}

function parseGroup(value: unknown, source: string): ExpectedGroup {
  if (!isObject(value)) return { patterns: parsePatterns(value, source) };
  const unknown = Object.keys(value).find(name => !NAMES.includes(name));
  if (unknown !== undefined) {
    const fix = 'there is no such option. Use { patterns, waitMs, service }, and put an object pattern in an array.';
    throw new GwyhOptionsError(`${source}.${unknown}`, value[unknown], fix);
  }
  return {
    patterns: parsePatterns(value.patterns, `${source}.patterns`),
    waitMs: isUnset(value.waitMs) ? undefined : parseWait(value.waitMs, `${source}.waitMs`),
    service: isUnset(value.service) ? undefined : parseService(value.service, `${source}.service`),
  };
}

/** Array entries are used verbatim. */
function parsePatterns(value: unknown, source: string): Pattern[] {
  const patterns = typeof value === 'string' ? splitList(source, value, /[\s{}]/, SPACE_FIX) : value;
  if (!Array.isArray(patterns) || patterns.length === 0) {
    throw new GwyhOptionsError(source, value, 'list the patterns that the group handles, such as ["order.created"].');
  }
  const index = patterns.findIndex(each => !isPattern(each));
  if (index < 0) return [...(patterns as Pattern[])];
  const fix = 'use a string, a number or a plain object. "*" and ">" in a string match several patterns.';
  throw new GwyhOptionsError(`${source}[${index}]`, patterns[index], fix);
}

function isPattern(value: unknown): value is Pattern {
  return typeof value === 'string' ? value !== '' : Number.isFinite(value) || isObject(value);
}

function isObject(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]';
}

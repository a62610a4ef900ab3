import { GwyhOptionsError, isSequence } from '../../shared/index.js';
import { unknownOptionError } from './option-reader.js';
import { boolean, delay, integer, lifetime, type OptionParser, timeout } from './scalars.js';
import { isUnset } from './spelling.js';

/**
 * The values that `parseOptions()` returns for a table of parsers.
 *
 * @publicApi
 */
export type ParsedOptions<Table extends Record<string, OptionParser<unknown>>> = {
  [Name in keyof Table]?: ReturnType<Table[Name]>;
};

const string: OptionParser<string> = (value, name) => {
  if (typeof value === 'string') return value;
  throw new GwyhOptionsError(name, value, 'use a string.');
};

/**
 * Parsers that accept what the node's options accept, such as `'true'` or `'5s'`. `delay` (from 0), `timeout` (above 0)
 * and `lifetime` (above 0, or `Infinity`) return milliseconds. `integer(min, max)` creates a parser.
 *
 * @publicApi
 */
export const optionParsers: {
  /** True or false. */
  readonly boolean: OptionParser<boolean>;
  /** Milliseconds from 0 to 2^31 - 1. */
  readonly delay: OptionParser<number>;
  /** Returns a parser of whole numbers. `units` maps suffixes to their factors. */
  readonly integer: (min: number, max: number, units?: Readonly<Record<string, number>>) => OptionParser<number>;
  /** Milliseconds above 0, or `Infinity`. */
  readonly lifetime: OptionParser<number>;
  /** Any string. */
  readonly string: OptionParser<string>;
  /** Like `delay`, but above 0. */
  readonly timeout: OptionParser<number>;
} = { boolean, delay, integer, lifetime, string, timeout };

/**
 * Validates a library's options. Leaves out those that are `undefined`, `null` or empty text. Throws a GwyhOptionsError
 * for an unknown or invalid one.
 *
 * @publicApi
 */
export function parseOptions<Table extends Record<string, OptionParser<unknown>>>(
  options: unknown,
  table: Table,
): ParsedOptions<Table> {
  if (typeof options !== 'object' || options === null || isSequence(options)) {
    throw new GwyhOptionsError('options', options, `use an object with any of ${Object.keys(table).join(', ')}.`);
  }
  const parsed: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(options)) {
    if (isUnset(value)) continue;
    if (!Object.hasOwn(table, name)) throw unknownOptionError(name, Object.keys(table));
    parsed[name] = table[name](value, name);
  }
  return parsed as ParsedOptions<Table>;
}

import { GwyhOptionsError, MAX_PARSED_LENGTH } from '../../shared/index.js';
import { foldName, unquote } from './spelling.js';

/**
 * Converts an option's value, or throws a GwyhOptionsError for the option of that name.
 *
 * @publicApi
 */
export type OptionParser<T> = (value: unknown, source: string) => T;

/** Factors by suffix. The first suffix is the unit of a bare number. */
type Units = Readonly<Record<string, number>>;

export const MILLISECONDS: Units = { ms: 1, s: 1_000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000 };

/** kB and MB are left out: tools disagree on whether they are powers of 1,000 or of 1,024. */
export const BYTES: Units = { B: 1, Ki: 2 ** 10, KiB: 2 ** 10, Mi: 2 ** 20, MiB: 2 ** 20, Gi: 2 ** 30, GiB: 2 ** 30 };

/** "3.000" and "3,000" mean 3 or 3000, depending on the writer's locale. */
const AMBIGUOUS_SEPARATOR = /\d,\d|^\+?[1-9]\d{0,2}\.\d{3}(?![\de])/i;

export function integer(min: number, max: number, units: Units = {}): OptionParser<number> {
  return numeric(`a whole number from ${min} to ${max}`, n => Number.isInteger(n) && n >= min && n <= max, units);
}

/** The longest delay that Node.js timers support. */
export const MAX_TIMER_MS = 2_147_483_647;

export const delay = numeric(`milliseconds from 0 to ${MAX_TIMER_MS}`, n => n >= 0 && n <= MAX_TIMER_MS, MILLISECONDS);

export const timeout = numeric(
  `milliseconds above 0, up to ${MAX_TIMER_MS}`,
  n => n > 0 && n <= MAX_TIMER_MS,
  MILLISECONDS,
);

/** A duration that needs no timer, and so has no upper limit. */
export const lifetime = numeric('milliseconds above 0, or Infinity', n => n > 0, MILLISECONDS);

function numeric(expected: string, isValid: (value: number) => boolean, units: Units): OptionParser<number> {
  return (value, source) => {
    const isText = typeof value === 'string' && value.length <= MAX_PARSED_LENGTH;
    if (isText && AMBIGUOUS_SEPARATOR.test(unquote(value))) {
      throw new GwyhOptionsError(source, value, `the separator is ambiguous. Use ${expected}, in digits only.`);
    }
    const number = isText ? toNumber(unquote(value), units) : value;
    if (typeof number === 'number' && isValid(number)) return number;
    const suffixes = Object.keys(units).join(', ');
    throw new GwyhOptionsError(source, value, `use ${expected}.${suffixes && ` Accepted units: ${suffixes}.`}`);
  };
}

function toNumber(text: string, units: Units): number | undefined {
  if (/^infinity$/i.test(text)) return Infinity;
  const match = /^([+-]?\d+(?:_\d+)*(?:\.\d+)?(?:e\+?\d+)?)\s*([a-z]*)$/.exec(text.toLowerCase());
  if (match === null) return undefined;
  const [, digits, suffix] = match;
  const factor = suffix === '' ? 1 : Object.entries(units).find(([unit]) => unit.toLowerCase() === suffix)?.[1];
  // Rounding removes the binary floating-point error of products such as 2.01 * 1000.
  return factor && Number((Number(digits.replaceAll('_', '')) * factor).toPrecision(15));
}

/** Returns undefined if the value spells neither true nor false. */
export function toBoolean(value: unknown): boolean | undefined {
  if (typeof value === 'object') return undefined;
  const text = unquote(String(value));
  if (/^(?:true|yes|on|1)$/i.test(text)) return true;
  return /^(?:false|no|off|0)$/i.test(text) ? false : undefined;
}

export const boolean: OptionParser<boolean> = (value, source) => {
  const parsed = toBoolean(value);
  if (parsed === undefined) throw new GwyhOptionsError(source, value, 'use true or false.');
  return parsed;
};

export function oneOf<Choice extends string>(choices: readonly Choice[]): OptionParser<Choice> {
  return (value, source) => {
    const choice = choices.find(each => typeof value === 'string' && foldName(each) === foldName(unquote(value)));
    if (choice === undefined) throw new GwyhOptionsError(source, value, `use one of: ${choices.join(', ')}.`);
    return choice;
  };
}

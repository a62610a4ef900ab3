import { countUndefined } from '../base/name-check.js';
import type { Method } from './intercept.js';
import type { Call } from './method-decoration.js';

/** How many missing parts a key is given. A loop in it may read on until one is missing. */
const MAX_FILLED = 500;

/**
 * How many of a key's `undefined` stand for an omitted argument, as in `${filter}` or `${filter?.text}`. None does if the
 * key prints what is missing in another argument or in the provider, since that may be the caller's id.
 *
 * @param limits the most that each parameter can account for.
 */
export function countOmitted(key: string, keyOf: Method, { instance, args }: Call, limits: readonly number[]): number {
  let omitted = 0;
  for (const [at, limit] of limits.entries()) {
    const keyWith = (value: unknown): unknown => keyOf.apply(instance, Object.assign([...args], { [at]: value }));
    if (limit > 0 && args[at] === undefined) omitted += Math.min(limit, countPrinted(key, keyWith));
  }
  return omitted > 0 && printsMissingField(key, keyOf, [instance, ...args]) ? 0 : omitted;
}

/** Fills each missing field in turn. Its `undefined` then turns into `null`, whichever code has chosen the field. */
function printsMissingField(key: string, keyOf: Method, inputs: unknown[]): boolean {
  let missing = 0;
  const keyWith = (field: number | 'all') => (value: unknown) => {
    let index = 0;
    const fill = (): unknown => (++index === field || (field === 'all' && index <= MAX_FILLED) ? value : undefined);
    const other = String(keyOf.call(...(inputs.map(each => each && viewOf(each, fill)) as [object])));
    missing = Math.max(missing, index);
    // Any other change shows only that the key tests the field.
    const differsOnlyInNull = other.replaceAll('null', 'undefined') === key.replaceAll('null', 'undefined');
    return field === 'all' || differsOnlyInNull ? other : key;
  };
  if (countPrinted(key, keyWith('all')) === 0) return false;
  // The first round fills no field, and counts them.
  for (let field = 0; field <= missing; field++) if (countPrinted(key, keyWith(field)) > 0) return true;
  return false;
}

/** A read-only view of a value, in which `fill` supplies each field and result that is `undefined`, at any depth. */
function viewOf(value: unknown, fill: () => unknown): unknown {
  if (typeof value !== 'object' || value === null) return value === undefined ? fill() : value;
  const get = (_: unknown, name: string | symbol, view: object): unknown => {
    const part: unknown = Reflect.get(value, name);
    if (typeof part !== 'function') return typeof name === 'symbol' || name === 'toJSON' ? part : viewOf(part, fill);
    // A method that gets the omitted argument may return it. Any other is a source, as in `cls.get('userId')`.
    return (...args: unknown[]) =>
      args.includes(undefined) ? part.apply(view, args) : viewOf(part.apply(value, args), fill);
  };
  // A Proxy must return the very properties of a frozen target.
  return new Proxy(Object.isFrozen(value) ? { ...value } : value, { get, set: () => true });
}

/**
 * How many `undefined` turn into `null` once the printed part is `null`. The fallback in `${id ?? other}` does not.
 * @param keyWith builds the key again, with a value in place of one that is missing.
 */
function countPrinted(key: string, keyWith: (value: unknown) => unknown): number {
  function countReplaced(value: unknown): number {
    try {
      // This shows a stand-in which of its parts are printed.
      if (value !== null) keyWith(value);
      const other = String(keyWith(value));
      return other.includes('null') ? Math.max(0, countUndefined(key) - countUndefined(other)) : 0;
    } catch {
      return 0;
    }
  }
  return countReplaced(null) || countReplaced(standIn({ printed: new Set(), parts: 0 }));
}

/** Has every property and method. A part that has been printed once is `null` from then on. */
function standIn(seen: { readonly printed: Set<string>; parts: number }, path = ''): unknown {
  // A chain such as `.parent.parent` ends early, since each call of the method pays for its length.
  if (++seen.parts > MAX_FILLED || /(\.[^.]+)\1{3}$/.test(path)) return undefined;
  const partAt = (step: string): unknown => (seen.printed.has(path + step) ? null : standIn(seen, path + step));
  const get = (_: unknown, name: string | symbol): unknown =>
    name === Symbol.toPrimitive || name === 'toJSON' ? () => seen.printed.add(path).size : partAt(`.${String(name)}`);
  return new Proxy(() => partAt('()'), { get });
}

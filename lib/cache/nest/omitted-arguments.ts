import { countUndefined } from '../base/name-check.js';

/** Has every property and method. A part that has been printed once is `null` from then on. */
function standIn(printed: Set<string>, path = ''): unknown {
  const partAt = (step: string): unknown => (printed.has(path + step) ? null : standIn(printed, path + step));
  const get = (_: unknown, name: string | symbol): unknown =>
    name === Symbol.toPrimitive || name === 'toJSON' ? () => printed.add(path).size : partAt(`.${String(name)}`);
  return new Proxy(() => partAt('()'), { get });
}

/**
 * How many of a key's `undefined` stand for an omitted argument, as in `${filter}` or `${filter?.text}`. Those turn into
 * `null` once the printed part is `null`, whereas the fallback in `${user?.id ?? request.user.id}` stays `undefined`.
 *
 * @param keyWith builds the key again, with a value in place of that argument.
 */
export function countOmitted(key: string, keyWith: (argument: unknown) => unknown): number {
  function countReplaced(argument: unknown): number {
    try {
      // This shows a stand-in which of its parts are printed.
      if (argument !== null) keyWith(argument);
      const other = String(keyWith(argument));
      return other.includes('null') ? Math.max(0, countUndefined(key) - countUndefined(other)) : 0;
    } catch {
      return 0;
    }
  }
  return countReplaced(null) || countReplaced(standIn(new Set()));
}

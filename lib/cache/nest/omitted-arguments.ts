import { countUndefined } from '../base/name-check.js';

const GAP = '\0omitted';

/** Each of its properties is itself, and so is the result of calling it. In a key, it shows as `GAP`. */
const ANYTHING: object = new Proxy(() => ANYTHING, {
  get: (_, name) => (name === Symbol.toPrimitive ? () => GAP : ANYTHING),
});

/** Stands for an object whose properties the key reads. It reads as `undefined` itself, so that `id ?? user.id` proves nothing. */
const ANY_OBJECT = new Proxy({}, { get: (_, name) => (name === Symbol.toPrimitive ? () => undefined : ANYTHING) });

/**
 * How many of a key's `undefined` stand for an omitted argument, as in `${filter}` or `${filter?.text}`. One that the key
 * gives a default, as in `${page ?? 1}`, does not show there, and must not excuse another part.
 *
 * @param keyWith builds the key again, with a value in place of that argument.
 */
export function countOmitted(key: string, keyWith: (argument: unknown) => unknown): number {
  function countReplaced(argument: unknown, shownAs: string): number {
    try {
      const other = String(keyWith(argument));
      return other.includes(shownAs) ? Math.max(0, countUndefined(key) - countUndefined(other)) : 0;
    } catch {
      return 0;
    }
  }
  return countReplaced(null, 'null') || countReplaced(ANY_OBJECT, GAP);
}

/** On the global object, because a test runner may load this module again for each test, or as CommonJS too. */
const CALLS = Symbol.for('nestjs-gwyh.withoutCache');
const shared = globalThis as { [CALLS]?: Set<object> };
shared[CALLS] ??= new Set();

/** The calls of `withoutCache()` that have not been undone. */
const calls = shared[CALLS];

/**
 * For unit tests: methods with `@GwyhCached()` or `@GwyhInvalidates()` just run, and their classes need no `GwyhCache`.
 * Call it once in a setup file. Returns a function that undoes it.
 *
 * @publicApi
 */
export function withoutCache(): () => void {
  const undo = (): void => void calls.delete(undo);
  calls.add(undo);
  return undo;
}

export function isWithoutCache(): boolean {
  return calls.size > 0;
}

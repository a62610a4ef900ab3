/** Also where a program has put another class in place of the global one: async functions go on to return the engine's own. */
export function isPromise<T>(value: T | PromiseLike<T>): value is PromiseLike<T> {
  return value instanceof Promise || typeof (value as Partial<PromiseLike<T>> | undefined | null)?.then === 'function';
}

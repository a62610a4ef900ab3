/** This entry point does not load rxjs. */
export function isObservable(value: unknown): boolean {
  const { subscribe, pipe } = (value ?? {}) as Record<string, unknown>;
  return typeof subscribe === 'function' && typeof pipe === 'function';
}

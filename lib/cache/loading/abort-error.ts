/** How many errors of a chain of causes are read. A chain can be circular. */
const MAX_DEPTH = 5;

/** Whether an error, or one that it wraps, comes from `AbortController.abort()`. */
export function isAbortError(error: unknown): boolean {
  let isAbort = false;
  let current = error;
  for (let depth = 0; depth < MAX_DEPTH && typeof current === 'object' && current !== null; depth++) {
    const { name, code, cause } = current as NodeJS.ErrnoException;
    // From `AbortSignal.timeout()`. The source is slow, and would be for the next reader too.
    if (name === 'TimeoutError') return false;
    // The code is that of axios.
    if (name === 'AbortError' || code === 'ERR_CANCELED') isAbort = true;
    current = cause;
  }
  return isAbort;
}

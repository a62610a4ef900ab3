import { consoleLogger } from '../../base/logger.js';

/** One for each open node. They share a listener, and a line. */
const checks = new Set<() => boolean>();

/** Prints a line if the process exits while `holdsUnsent()` is true. Returns a function that undoes this. */
export function warnAtExit(holdsUnsent: () => boolean): () => void {
  if (checks.size === 0) process.on('exit', warn);
  checks.add(holdsUnsent);
  return () => {
    checks.delete(holdsUnsent);
    if (checks.size === 0) process.off('exit', warn);
  };
}

function warn(): void {
  if (![...checks].some(holdsUnsent => holdsUnsent())) return;
  // The application's logger may buffer its lines, and nothing asynchronous runs any more.
  consoleLogger.warn(
    'The process exits with unsent events or cache invalidations, which are lost. ' +
      'Await app.close() or node.close() before it exits.',
  );
}

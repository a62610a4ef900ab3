import { consoleLogger } from '../../base/logger.js';
import type { Log } from '../../base/log.js';

/** One for each open node. They share a listener, and a line. */
const checks = new Map<() => boolean, Log>();

/** Prints a line if the process exits while `holdsUnsent()` is true. Returns a function that undoes this. */
export function warnAtExit(holdsUnsent: () => boolean, logger: Log): () => void {
  if (checks.size === 0) process.on('exit', warn);
  checks.set(holdsUnsent, logger);
  return () => {
    checks.delete(holdsUnsent);
    if (checks.size === 0) process.off('exit', warn);
  };
}

function warn(): void {
  const code = 'GWYH_SHUTDOWN_UNSENT_MESSAGES';
  const check = [...checks].find(([holdsUnsent, logger]) => !logger.isMuted(code) && holdsUnsent());
  if (check === undefined) return;
  const [, logger] = check;
  // The application's logger may buffer its lines, and nothing asynchronous runs any more.
  logger
    .to(consoleLogger)
    .warn(
      code,
      'The process exits with unsent events or cache invalidations, which are lost. ' +
        'Await app.close() or node.close() before it exits.',
    );
}

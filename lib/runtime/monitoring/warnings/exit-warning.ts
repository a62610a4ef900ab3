import { consoleLogger } from '../../base/logger.js';
import type { Log } from '../../base/log.js';

const MESSAGES = {
  GWYH_SHUTDOWN_UNSENT_MESSAGES:
    'The process exits with unsent events or cache invalidations, which are lost. ' +
    'Await app.close() or node.close() before it exits.',
  GWYH_SHUTDOWN_INTERRUPTED:
    'The process exits during its shutdown, while handlers are still running. If a SIGTERM listener calls ' +
    'process.exit(), as many tracing setups do, remove it, and do its work in onApplicationShutdown().',
};

type ExitCode = keyof typeof MESSAGES;

/** The checks of all nodes and servers share a listener, and one line for each code. */
const checks = new Map<() => boolean, [ExitCode, Log]>();

/** Prints a line if the process exits while `applies()` is true. Returns a function that undoes this. */
export function warnAtExit(code: ExitCode, applies: () => boolean, logger: Log): () => void {
  if (checks.size === 0) process.on('exit', warn);
  checks.set(applies, [code, logger]);
  return () => {
    checks.delete(applies);
    if (checks.size === 0) process.off('exit', warn);
  };
}

function warn(): void {
  const due = [...checks].filter(([applies, [code, logger]]) => !logger.isMuted(code) && applies());
  // The application's logger may buffer its lines, and nothing asynchronous runs any more.
  for (const [code, logger] of new Map(due.map(([, line]) => line)))
    logger.to(consoleLogger).warn(code, MESSAGES[code]);
}

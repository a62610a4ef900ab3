import { consoleLogger, type Log } from '../../../shared/index.js';

const MESSAGES = {
  unsentMessages:
    'The process exits with unsent events or cache invalidations, which are lost. ' +
    'Await app.close() or node.close() before it exits.',
  runningHandlers:
    'The process exits during its shutdown, while handlers are still running. If a SIGTERM listener calls ' +
    'process.exit(), as many tracing setups do, remove it, and do its work in onApplicationShutdown().',
  noLeave:
    'The process exits without leaving the cluster. The other instances take that for a crash, and their caches may ' +
    'load all entries again. Await app.close() or node.close() before it exits.',
};

type ExitProblem = keyof typeof MESSAGES;

/** The checks of all nodes and servers share a listener, and one line for each problem. */
const checks = new Map<() => boolean, [ExitProblem, Log]>();

/** Prints a line if the process exits while `applies()` is true. Returns a function that undoes this. */
export function warnAtExit(problem: ExitProblem, applies: () => boolean, logger: Log): () => void {
  if (checks.size === 0) process.on('exit', warn);
  checks.set(applies, [problem, logger]);
  return () => {
    checks.delete(applies);
    if (checks.size === 0) process.off('exit', warn);
  };
}

function warn(): void {
  const due = [...checks].filter(([applies, [, logger]]) => !logger.isMuted('GWYH_SHUTDOWN_INTERRUPTED') && applies());
  const lines = new Map(due.map(([, line]) => line));
  // The other warnings have the same remedy.
  const setupWarnings = lines.get('noLeave')?.setupWarnings ?? [];
  if (lines.size > 1 || setupWarnings.some(({ code }) => code === 'GWYH_SHUTDOWN_HOOKS_DISABLED'))
    lines.delete('noLeave');
  // The application's logger may buffer its lines, and nothing asynchronous runs any more.
  for (const [problem, logger] of lines) logger.to(consoleLogger).warn('GWYH_SHUTDOWN_INTERRUPTED', MESSAGES[problem]);
}

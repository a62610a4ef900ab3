import type { Log } from '../../runtime/internal.js';

/** How long after `listen()` an application may still enable its shutdown hooks, ms. */
const ENABLE_WITHIN_MS = 3_000;

export interface HttpServer {
  readonly listening: boolean;
  once(event: 'listening', listener: () => void): unknown;
}

/** Warns if an application serves, and SIGTERM would end the process at once. Returns a function that cancels the check. */
export function expectSignalListener(server: HttpServer | undefined, logger: Log): () => void {
  let isCancelled = false;
  const check = (): void => {
    if (isCancelled || process.listenerCount('SIGTERM') > 0) return;
    logger.warnOfSetup(
      'GWYH_SHUTDOWN_HOOKS_DISABLED',
      'Nothing listens for SIGTERM, so each deploy looks like a crash to the other instances, and the last events ' +
        "and invalidations can be lost. The other instances' caches then expire their entries early, and loads " +
        'roughly double for some minutes. Call app.enableShutdownHooks() in main.ts.',
    );
  };
  const wait = (): void => void setTimeout(check, ENABLE_WITHIN_MS).unref();
  if (server === undefined || server.listening) wait();
  else server.once('listening', wait);
  return () => {
    isCancelled = true;
  };
}

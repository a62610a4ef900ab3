import type { Log } from '../../shared/index.js';
import { hasOtherSigtermListener } from '../shutdown/unhandled-sigterm.js';

/** How long after `listen()` an application may still enable its shutdown hooks, ms. */
const ENABLE_WITHIN_MS = 3_000;

export interface HttpServer {
  readonly listening: boolean;
  once(event: 'listening', listener: () => void): unknown;
}

/** Warns if an application serves, and SIGTERM would skip its shutdown hooks. Returns a function that cancels the check. */
export function expectSignalListener(server: HttpServer | undefined, logger: Log): () => void {
  let isCancelled = false;
  const check = (): void => {
    if (isCancelled || hasOtherSigtermListener()) return;
    logger.warnOfSetup(
      'GWYH_SHUTDOWN_HOOKS_DISABLED',
      'Nothing listens for SIGTERM, so each deploy looks like a crash to the other instances. Their caches then ' +
        'expire their entries early, and loads roughly double for some minutes. Call app.enableShutdownHooks() in main.ts.',
    );
  };
  const wait = (): void => void setTimeout(check, ENABLE_WITHIN_MS).unref();
  if (server === undefined || server.listening) wait();
  else server.once('listening', wait);
  return () => {
    isCancelled = true;
  };
}

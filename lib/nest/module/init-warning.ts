import type { Log } from '../../shared/index.js';

/** Holds no application, since tests create many that they never initialise. */
const pending = new Set<{ logger: Log }>();

/** Warns if the process runs out of work before the returned function is called. */
export function expectInit(logger: Log): () => void {
  const entry = { logger };
  if (pending.size === 0) process.once('beforeExit', warn);
  pending.add(entry);
  return () => {
    if (pending.delete(entry) && pending.size === 0) process.off('beforeExit', warn);
  };
}

function warn(): void {
  [...pending]
    .at(-1)
    ?.logger.warn(
      'GWYH_MODULE_NOT_INITIALIZED',
      'The process is exiting, and its message handlers never ran, because the application was not initialized. ' +
        'Call app.init() or app.listen() in main.ts.',
    );
  pending.clear();
}

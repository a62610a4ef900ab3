import type { Environment } from './option-reader.js';

/** Whether Jest, Vitest or `node --test` has started this process, or one of its ancestors. */
export function isTestWorker(environment: Environment): boolean {
  return (environment.JEST_WORKER_ID ?? environment.VITEST_WORKER_ID ?? environment.NODE_TEST_CONTEXT) !== undefined;
}

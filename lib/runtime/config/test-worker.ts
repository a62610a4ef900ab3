import { createHash } from 'node:crypto';
import { DEFAULT_PORT } from './addresses.js';
import type { Environment } from './option-reader.js';

/** The ports of test workers lie below those that operating systems assign. */
const FIRST_TEST_PORT = 20_000;
const TEST_PORTS = 10_000;

/** Whether Jest, Vitest or `node --test` has started this process, or one of its ancestors. */
export function isTestWorker(environment: Environment): boolean {
  return (environment.JEST_WORKER_ID ?? environment.VITEST_WORKER_ID ?? environment.NODE_TEST_CONTEXT) !== undefined;
}

/**
 * The port at which the nodes of one machine meet if they have no `peers`. Each worker of Jest and Vitest has its own, so
 * that tests meet neither each other nor a dev server. The child processes of a test inherit it with the environment.
 */
export function localSeedPort(environment: Environment): number {
  const worker = environment.JEST_WORKER_ID ?? environment.VITEST_WORKER_ID;
  if (worker === undefined) return DEFAULT_PORT;
  // A monorepo tests its packages in parallel, and each run numbers its workers from the start.
  const run = `${worker === environment.JEST_WORKER_ID ? 'jest' : 'vitest'} ${environment.npm_package_name}`;
  const offset = createHash('sha256').update(run).digest().readUInt32BE();
  return FIRST_TEST_PORT + ((offset + (Number(worker) || 0)) % TEST_PORTS);
}

import { createHash } from 'node:crypto';
import * as timers from 'node:timers';
import { DEFAULT_PORT } from './addresses.js';
import type { Environment } from './option-reader.js';

/** The ports of test workers lie below those that operating systems assign. */
const FIRST_TEST_PORT = 20_000;
const TEST_PORTS = 10_000;

const WORKER_VARIABLES = ['JEST_WORKER_ID', 'VITEST_WORKER_ID', 'NODE_TEST_WORKER_ID'];

const { setTimeout: realSetTimeout } = timers;

/** Whether Jest, Vitest or `node --test` has started this process, or one of its ancestors. */
export function isTestWorker(environment: Environment): boolean {
  return WORKER_VARIABLES.some(name => environment[name] !== undefined);
}

/** Whether a test has replaced the timers, so that none may ever fire. */
export function hasFakeTimers(environment: Environment): boolean {
  return setTimeout !== realSetTimeout && isTestWorker(environment);
}

/**
 * The port at which the nodes of one machine meet if they have no `peers`. Each worker of a test runner has its own, so
 * that tests meet neither each other nor a dev server. The child processes of a test inherit it with the environment.
 */
export function localSeedPort(environment: Environment): number {
  const variable = WORKER_VARIABLES.find(name => environment[name] !== undefined);
  if (variable === undefined) return DEFAULT_PORT;
  // A monorepo tests its packages in parallel, and each run numbers its workers from the start.
  const run = `${variable} ${environment.npm_package_name}`;
  const offset = createHash('sha256').update(run).digest().readUInt32BE();
  return FIRST_TEST_PORT + ((offset + (Number(environment[variable]) || 0)) % TEST_PORTS);
}

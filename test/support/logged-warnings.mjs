/** An environment in which a child process does not take itself for a test, and so checks its whole setup. */
export const OUTSIDE_TESTS = { VITEST_WORKER_ID: undefined };

/** By this time after `listen()`, the last check of the setup has run. */
export const SETUP_CHECKED_MS = 3_500;

/** The warnings and errors in a Nest application's output, except the one that a busy machine causes. */
export function warningsIn(output) {
  return output
    .split('\n')
    .filter(line => /WARN|ERROR|\[GWYH_/.test(line) && !line.includes('[GWYH_CLUSTER_CPU_STARVATION]'));
}

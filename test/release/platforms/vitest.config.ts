import { configOf } from '../../vitest.config.js';

// Vitest's own native parts stay on this machine's Node.js. It forks its workers from this path.
process.execPath = process.env.PLATFORM_NODE;

/** These choose their sockets themselves, so one run covers both. */
const ON_BOTH_SOCKETS = ['**/offload.test.ts', '**/scenarios.test.ts'];

export default configOf(['release/platforms', 'smoke/sockets', 'integration/sockets'], {
  exclude: process.env.GWYH_OFFLOAD === 'false' ? ON_BOTH_SOCKETS : [],
  pool: 'forks',
  maxWorkers: 1,
  testTimeout: 900_000,
});

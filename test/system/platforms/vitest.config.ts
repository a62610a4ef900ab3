import { defineConfig } from 'vitest/config';
import base from '../../vitest.config.js';

// Vitest's own native parts stay on this machine's Node.js. It forks its workers from this path.
process.execPath = process.env.PLATFORM_NODE;

/** These choose their sockets themselves, so one run covers both. */
const ON_BOTH_SOCKETS = ['**/offload.test.ts', '**/scenarios.test.ts'];

const config = base({ mode: 'long', command: 'serve' });

export default defineConfig({
  ...config,
  test: {
    ...config.test,
    include: ['test/system/platforms/platform.check.ts', 'test/integration/sockets/*.test.ts'],
    exclude: ['**/*.long.test.ts', ...(process.env.GWYH_OFFLOAD === 'false' ? ON_BOTH_SOCKETS : [])],
    pool: 'forks',
    maxWorkers: 1,
  },
});

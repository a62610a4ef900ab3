import { fileURLToPath } from 'node:url';
import { defaultExclude, defineConfig } from 'vitest/config';

const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url));
const LONG_TESTS = 'test/**/*.long.test.ts';

export default defineConfig(({ mode }) => ({
  // The default leaves out .cts files.
  oxc: { include: /\.[cm]?ts$/ },
  test: {
    root: pathOf('..'),
    include: [mode === 'long' ? LONG_TESTS : 'test/**/*.test.ts'],
    exclude: mode === 'long' ? defaultExclude : [...defaultExclude, LONG_TESTS],
    tags: [{ name: 'scale', description: 'A slow simulation, of which CI runs only a smaller or milder version.' }],
    // Files share a worker, so that the engine is loaded and optimized once.
    isolate: false,
    // Two cores: real-socket and many-process tests must not starve each other.
    maxWorkers: 2,
    testTimeout: mode === 'long' ? 900_000 : 120_000,
    hookTimeout: 120_000,
    reporters: ['default', pathOf('./support/closing-line.reporter.ts')],
  },
}));

import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { heapFlags } from './support/heap-flags.js';

/** With forward slashes on Windows too, like Vite's module ids. */
const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url)).replaceAll('\\', '/');
const startsWith = (text: string) => new RegExp(`^${RegExp.escape(text)}`);

/** Node.js runs the source faster than Vitest does. Child processes would inherit the flags. */
const FAST_SIMULATIONS = {
  server: {
    deps: { external: ['../lib/', './programs/', './support/engine/'].map(folder => startsWith(pathOf(folder))) },
  },
  execArgv: [
    `--import=${new URL('./simulation/native-modules.mjs', import.meta.url)}`,
    '--enable-source-maps',
    '--min-semi-space-size=32',
    '--max-semi-space-size=64',
    '--single-threaded-gc',
    ...heapFlags(1_000),
  ],
};

/** For a run that has just built the library. Node.js loads and runs that output faster than Vitest does the source. */
const COMPILED = pathOf('../dist/unbundled/lib/');
export const COMPILED_LIBRARY = {
  alias: [{ find: /^(\.\.\/)+lib\//, replacement: COMPILED }],
  server: { deps: { external: [startsWith(COMPILED)] } },
};

/** The workers already use every core, and most of their code runs too briefly to repay V8's last compiler. */
const SHORT_TESTS = { execArgv: ['--single-threaded-gc', '--no-opt', '--min-semi-space-size=32', ...heapFlags(1_000)] };

/** How long a computation takes depends on the machine, and fails no test. */
const UNTIMED = { testTimeout: 0, hookTimeout: 0 };

/** A test on real time needs the processor for itself. */
const REAL_TIME = { maxWorkers: 1, testTimeout: 900_000 };

const TOOLS = {
  maxWorkers: 1,
  globalSetup: pathOf('./system/tools/install-package.ts'),
  isolate: true,
  expect: { poll: { timeout: 40_000, interval: 100 } },
};

/** The settings for the tests in these folders of `test`. */
export function configOf(folders: string[], settings = {}) {
  return {
    // The default leaves out .cts files.
    oxc: { include: /\.[cm]?ts$/ },
    test: {
      root: pathOf('..'),
      include: folders.map(folder => `test/${folder}/**/*.test.ts`),
      setupFiles: [pathOf('./support/seed-properties.ts')],
      // Files share a worker, so that the engine is loaded and optimized once.
      isolate: false,
      maxWorkers: 2,
      testTimeout: 120_000,
      hookTimeout: 120_000,
      reporters: ['default', pathOf('./support/closing-line.reporter.ts')],
      ...settings,
    },
  };
}

/** A file's folder decides its project, and so when it runs: see docs/contributing.md. */
export default defineConfig(({ mode }) => {
  const library = mode === 'compiled' ? COMPILED_LIBRARY : {};
  const projects = {
    quick: configOf(['unit', 'smoke', 'repository', 'programs', 'support'], { ...SHORT_TESTS, ...library }),
    slow: configOf(['slow'], { ...UNTIMED, ...library, maxWorkers: 1 }),
    simulation: configOf(['simulation'], { ...UNTIMED, ...FAST_SIMULATIONS }),
    integration: configOf(['integration'], { ...REAL_TIME, ...library }),
    conformance: configOf(['system/conformance']),
    tools: configOf(['system/tools'], TOOLS),
    'release/simulation': configOf(['release/simulation'], { ...UNTIMED, ...FAST_SIMULATIONS }),
    'release/integration': configOf(['release/integration'], REAL_TIME),
    'release/tools': configOf(['release/tools'], TOOLS),
    'release/operations': configOf(['release/operations'], { ...REAL_TIME, testTimeout: 240_000 }),
  };
  return {
    test: {
      ...configOf([]).test,
      // One project runs after the other.
      projects: Object.entries(projects).map(([name, config], groupOrder) => ({
        ...config,
        test: { ...config.test, name, sequence: { groupOrder } },
      })),
    },
  };
});

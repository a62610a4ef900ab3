import { fileURLToPath } from 'node:url';
import { defaultExclude, defineConfig } from 'vitest/config';

/** With forward slashes on Windows too, like Vite's module ids. */
const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url)).replaceAll('\\', '/');
const startsWith = (text: string) => new RegExp(`^${text.replace(/\W/g, '\\$&')}`);
const NOT_LONG = '!(*.long)';

/** What `npm test` runs. `npm run test:long` runs every other file. */
const QUICK = [
  `{unit,support,programs}/**/${NOT_LONG}`,
  'repository/{architecture,public-api}',
  'repository/docs/{api-reference,commands,deployment,options,protocol-*}',
  'simulation/{wire-digests,cache/busy-writer}',
  // Property tests, with their first seed. The others take less CPU in the mode `simulation`.
  'simulation/{delivery/services,groups/random-groups}',
  'integration/sockets/{entry-points,fake-timers,offload,request-context}',
].map(pattern => `test/${pattern}.test.ts`);

/** The property tests that `npm run test:release` runs with many seeds. */
const SEEDED = [
  'adapters/socket-io-recovery-model',
  'cache/{coherence,overtaking}',
  'delivery/{paths,promise,services}',
  'direct/isolation',
  'groups/{backlog,keys,random-groups}',
].map(pattern => `test/simulation/${pattern}.test.ts`);

const ALL = ['test/**/*.test.ts'];
/** By `--mode`. Without a mode, a path selects any test but a long one. */
const FILES = {
  quick: { include: QUICK, exclude: [] },
  long: { include: ALL, exclude: QUICK },
  simulation: { include: ['test/simulation/**/*.test.ts'], exclude: QUICK },
  seeds: { include: SEEDED, exclude: [] },
  test: { include: ALL, exclude: ['**/*.long.test.ts'] },
};

/** What makes the modes `simulation` and `seeds` quicker. Child processes of other tests would inherit the flags. */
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
  ],
};

/** `npm test` has just compiled the library. Node.js loads and runs that output faster than Vitest does the source. */
const COMPILED = pathOf('../dist/unbundled/lib/');
const COMPILED_LIBRARY = {
  alias: [{ find: /^(\.\.\/)+lib\//, replacement: COMPILED }],
  server: { deps: { external: [startsWith(COMPILED)] } },
};

/** Most tests end before V8's optimizer has paid off, so it waits longer. Later versions of Node.js lack that flag. */
const SHORT_RUNS = {
  execArgv: ['--single-threaded-gc', ...(process.version.startsWith('v20.') ? ['--interrupt-budget=1000000'] : [])],
};

export default defineConfig(({ mode }) => ({
  // The default leaves out .cts files.
  oxc: { include: /\.[cm]?ts$/ },
  test: {
    root: pathOf('..'),
    include: FILES[mode].include,
    exclude: [...defaultExclude, ...FILES[mode].exclude],
    setupFiles: [pathOf('./support/seed-properties.ts')],
    tags: [{ name: 'release', description: 'Too slow for CI. `npm run test:release` runs it.' }],
    // Files share a worker, so that the engine is loaded and optimized once.
    isolate: false,
    // Two cores: real-socket and many-process tests must not starve each other.
    maxWorkers: 2,
    testTimeout: ['long', 'simulation'].includes(mode) ? 900_000 : 120_000,
    hookTimeout: 120_000,
    reporters: ['default', pathOf('./support/closing-line.reporter.ts')],
    ...(mode === 'quick' && { ...COMPILED_LIBRARY, ...SHORT_RUNS }),
    ...(['simulation', 'seeds'].includes(mode) && FAST_SIMULATIONS),
  },
}));

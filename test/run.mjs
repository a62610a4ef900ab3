// Builds and starts the program behind an npm script: node test/run.mjs <script> [<name>] [<argument>...]
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

const tsc = project => ['node', 'node_modules/@typescript/native/bin/tsc', '-p', project];
const npm = script => ['npm', 'run', '--silent', script];
const node = (...args) => ['node', ...args];
const vitest = (...args) => node('node_modules/vitest/vitest.mjs', 'run', '--config', 'test/vitest.config.ts', ...args);

const LARGE_HEAP = ['--expose-gc', '--max-old-space-size=20000', '--max-semi-space-size=64'];
const simulator = main => [
  tsc('test/programs/simulator'),
  node(...LARGE_HEAP, `dist/simulate/test/programs/simulator/${main}`),
];
const bench = main => [tsc('test/programs/bench'), node(`dist/bench/test/programs/bench/${main}`)];
const netns = main => [npm('build'), tsc('test/programs/netns'), node(`dist/netns/programs/netns/${main}`)];

/** The commands of each program. The last one gets the arguments. `default` runs when no name matches. */
const SCRIPTS = {
  'test:system': {
    package: [node('test/release/package/main.mjs')],
    compat: [node('test/system/compat/main.mjs')],
    callbacks: [npm('build'), node('test/system/callbacks/main.mjs')],
    conformance: [node('test/system/conformance/main.mjs')],
    nest: [node('test/system/nest/main.mjs')],
    'cache-manager': [npm('build'), node('test/system/cache-manager/main.mjs')],
    'nest-new': [npm('build'), node('test/release/nest-new/main.mjs')],
    runtimes: [npm('build'), node('test/release/runtimes/main.mjs')],
    orm: [npm('build'), node('test/system/orm/main.mjs')],
    site: [
      ['npm', 'ci', '--prefix', 'docs', '--no-audit', '--ignore-scripts'],
      ['npm', 'run', '--prefix', 'docs', 'build'],
      node('test/system/site/main.ts'),
    ],
    tools: [npm('build'), vitest('--project', 'tools', '--project', 'release/tools')],
    operations: [npm('build'), ['test/release/operations/run.sh']],
    kubernetes: [npm('build'), ['test/release/kubernetes/run.sh']],
    platforms: [npm('build'), ['test/release/platforms/run.sh']],
    containers: [npm('build'), ['test/release/containers/run.sh']],
    windows: [['test/release/windows/run.sh']],
    cluster: [npm('build'), tsc('test/programs/cluster'), node('dist/cluster/test/programs/cluster/main.js')],
    load: [npm('build'), tsc('test/programs/load'), node('dist/load/programs/load/main.js')],
    fleet: bench('fleet/check-crash.js'),
    shortage: bench('fleet/check-shortage.js'),
    'fan-out': bench('fleet/check-fan-out.js'),
    healing: netns('healing/main.js'),
  },
  bench: {
    default: bench('main.js'),
  },
  report: {
    default: [tsc('test/programs/report'), node('dist/report/test/programs/report/main.js')],
  },
  simulate: {
    default: simulator('main.js'),
    compare: simulator('compare/main.js'),
    system: simulator('system/main.js'),
    load: simulator('load/main.js'),
  },
};

const [script, ...args] = process.argv.slice(2);
const programs = SCRIPTS[script];
const commands = Object.hasOwn(programs, args[0]) ? programs[args.shift()] : programs.default;
if (commands === undefined) {
  console.error(`Usage: npm run ${script} -- <${Object.keys(programs).join('|')}> [arguments]`);
  process.exit(2);
}

commands.at(-1).push(...args);
for (const [command, ...parameters] of commands) {
  const { status, error } = spawnSync(command === 'node' ? process.execPath : command, parameters, {
    cwd: join(import.meta.dirname, '..'),
    stdio: 'inherit',
  });
  if (error) throw error;
  if (status !== 0) process.exit(status ?? 1);
}

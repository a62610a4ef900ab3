// Installs the package into a fresh application outside the checkout and runs README.md's example there.
// With --matrix, also tries pnpm, a git URL, and the oldest and newest peer dependencies.
// With --lint, only inspects the tarball.
//
//   npm run test:system -- package [--lint | --matrix]
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { checkEntryPoints, createApplication } from './application.mjs';
import { checkBundles } from './bundles.mjs';
import { createWorkspace, install, installWithPnpm, npx, run } from '../../support/package-commands.mjs';
import { checkGossip } from './gossip-check.mjs';
import { checkAdapters, checkKeyv6, checkPeers, selectPeers, specifiers } from './peers.mjs';
import { checkJest, createStockApplication } from './stock-application.mjs';

const ROOT = join(import.meta.dirname, '../../..');
const readme = readFileSync(join(ROOT, 'README.md'), 'utf8');
const guide = readFileSync(join(ROOT, 'docs/guides/installation.md'), 'utf8');
const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const { name, exports, devDependencies: own } = manifest;

/** What README.md, the licence and the types are allowed to come with. */
const PACKED =
  /^(package\.json|README\.md|LICENSE(\.md)?|docs\/(?!internals\/).+\.(md|svg|png)|docs\/(examples|operations\/deployment)\/.+|dist\/lib\/dashboard\/page\/.+|dist\/(lib|cjs)\/.+\.(c?js|d\.c?ts)|dist\/cjs\/package\.json)$/;
const MAX_FILES = 300;

const { values } = parseArgs({ options: { lint: { type: 'boolean' }, matrix: { type: 'boolean' } } });
/** These need optional peers, which the other entry points must do without. */
const WITH_PEERS = ['prometheus', 'opentelemetry', 'socket.io', 'graphql', 'throttler'].map(
  entry => `${name}/${entry}`,
);
const ENTRY_POINTS = Object.keys(exports)
  .filter(path => !path.endsWith('.json'))
  .map(path => name + path.slice(1))
  .filter(entry => !WITH_PEERS.includes(entry));
const NEWEST = { type: 'module', peers: selectPeers(manifest, 'newest'), typescript: own.typescript };
const OLDEST = {
  type: 'commonjs',
  peers: selectPeers(manifest, 'oldest'),
  typescript: '5.9.3',
  // The exports of RxJS 7.1 omit its types, which "nodenext" then cannot find, for Nest either.
  paths: { rxjs: ['./node_modules/rxjs/dist/types/index.d.ts'] },
};
/** What "npm install @nestjs/cache-manager cache-manager" gives. */
const CACHE_PACKAGES = ['@nestjs/cache-manager@12', 'cache-manager@8', 'keyv@6'];

const installWithout = directory => install(directory, ['--omit=optional', '--ignore-scripts']);
const DEFAULT_SOCKET = process.platform === 'linux' ? /offloaded socket/ : /plain socket/;

const temporary = createWorkspace('package');

try {
  const tarball = await pack();
  await npx(temporary, 'publint@0.3.25', 'run', '--strict', tarball);
  await npx(temporary, '@arethetypeswrong/cli@0.18.6', '--no-definitely-typed', tarball);
  console.log('  publint and attw find no problem');
  if (!values.lint) await checkApplications(tarball);
  console.log('\nOK');
} catch (error) {
  console.error(`\nFAILED: ${error.message}`);
  process.exit(1);
}

async function checkApplications(tarball) {
  const example = readExample();
  console.log('npm 12 with --strict-allow-scripts: tarball');
  await checkStrictInstall('strict', tarball);
  if (values.matrix) await checkMatrix(tarball, example);

  console.log('"nest new" of Nest 11: npm, tarball');
  const stock = join(temporary, 'stock');
  await createStockApplication(stock, { packages: [tarball, ...readPackages('11')], example });
  await check(stock);
  await checkJest(stock);
  console.log('  Jest unit and e2e tests pass');
  await checkBundles(stock, DEFAULT_SOCKET);
  console.log('  CommonJS and ES module bundles use the default socket');
}

async function checkMatrix(tarball, example) {
  const gitUrl = await commitSnapshot();
  const common = { name, own, example, source: `file:${tarball}` };
  const [modern, oldest] = ['modern', 'oldest'].map(folder => join(temporary, folder));

  console.log('The same with a git URL');
  await checkStrictInstall('strict-git', gitUrl, '--allow-git=root');

  console.log('The newest peers, ES modules: pnpm, tarball');
  const [, settings] = /```yaml\n(allowBuilds:.*?)```/s.exec(guide);
  // The last line is for the GraphQL server of the adapters' check.
  const workspace = `${settings.replace(/git\+file:[^"]+/, gitUrl)}  "@apollo/protobufjs": false\n`;
  const installAsDocumented = (directory, packages) => {
    writeFileSync(join(directory, 'pnpm-workspace.yaml'), workspace);
    return installWithPnpm(directory, packages);
  };
  await createApplication(modern, { ...common, ...NEWEST, install: installAsDocumented });
  await check(modern);

  console.log('The same with the optional peers and TypeScript 7: pnpm, git URL');
  const additions = { ...NEWEST.peers.optional, [name]: gitUrl, typescript: own['@typescript/native'] };
  await installWithPnpm(modern, [...specifiers(additions), ...CACHE_PACKAGES]);
  await check(modern);
  await checkPeers(modern);
  await checkKeyv6(modern);
  await checkAdapters(modern, installWithPnpm, 12, own);

  console.log('The oldest peers, CommonJS: npm without optional dependencies and install scripts, tarball');
  await createApplication(oldest, { ...common, ...OLDEST, install: installWithout });
  await check(oldest, /plain socket \(no offload: .*"koffi"/);

  console.log('The same with optional dependencies, still without install scripts');
  await install(oldest, ['--ignore-scripts']);
  await check(oldest);
  // @nestjs/throttler needs a newer reflect-metadata than this package does.
  await install(oldest, ['--save-exact', 'reflect-metadata@0.1.13', ...specifiers(OLDEST.peers.optional)]);
  await checkPeers(oldest);

  console.log("The same after README.md's install line, which updates Nest");
  await install(oldest, [tarball, ...readPackages('11')]);
  await check(oldest);
  await checkEntryPoints(oldest, WITH_PEERS);
  await checkAdapters(oldest, install, 11, own);
}

async function checkStrictInstall(folder, ...parameters) {
  const directory = join(temporary, folder);
  const npm = (...args) => npx(directory, 'npm@12.2.3', ...args);
  mkdirSync(directory);
  writeFileSync(join(directory, 'package.json'), '{ "private": true }');
  await npm(.../^npm (pkg set allowScripts.*)$/m.exec(guide)[1].split(' '));
  await npm('install', '--strict-allow-scripts', '--no-audit', ...parameters, ...readPackages('12'));
  await checkEntryPoints(directory, ENTRY_POINTS);
}

async function check(directory, socket = DEFAULT_SOCKET) {
  await checkEntryPoints(directory, ENTRY_POINTS);
  await checkGossip(directory, socket);
  console.log("  the example's event was handled once");
}

/** Commits the working tree, uncommitted changes included, to a temporary repository. Returns its URL. */
async function commitSnapshot() {
  const repository = join(temporary, 'snapshot.git');
  await run('git', ['init', '--bare', repository], { cwd: temporary });
  const git = ['--git-dir', repository, '--work-tree', ROOT, '-c', 'user.name=test', '-c', 'user.email=test@localhost'];
  await run('git', [...git, 'add', '--all'], { cwd: ROOT });
  await run('git', [...git, 'commit', '--no-gpg-sign', '--message', 'Snapshot'], { cwd: ROOT });
  const commit = await run('git', [...git, 'rev-parse', 'HEAD'], { cwd: ROOT });
  return `git+${pathToFileURL(repository)}#${commit.trim()}`;
}

/** The TypeScript block between the markers in README.md. */
function readExample() {
  const block = /<!-- example:start -->\s*```ts\n(.*?)```\s*<!-- example:end -->/s.exec(readme);
  if (block === null)
    throw new Error('README.md has no ```ts block between <!-- example:start --> and <!-- example:end -->.');
  return block[1];
}

/** What README.md's install line installs beside the tarball, for a major version of Nest. */
function readPackages(major) {
  const line = /^npm install (?:\/path\/to\/\S+\.tgz|nestjs-gwyh) (.+)$/m.exec(readme);
  if (line === null) throw new Error('README.md has no line "npm install /path/to/....tgz ...".');
  return line[1].split(' ').map(name => name.replace(/@\d+$/, `@${major}`));
}

async function pack() {
  console.log(`Building and packing ${name}`);
  const output = await run('npm', ['pack', '--json', '--foreground-scripts=false', '--pack-destination', temporary], {
    cwd: ROOT,
  });
  // npm 12 prints an object by package name, and earlier versions an array.
  const [{ filename, files, size }] = Object.values(JSON.parse(output));
  const stray = files.map(({ path }) => path).filter(path => !PACKED.test(path));
  if (stray.length > 0) throw new Error(`The tarball holds files that nobody needs: ${stray.join(', ')}.`);
  if (files.length > MAX_FILES) throw new Error(`The tarball has ${files.length} files. The limit is ${MAX_FILES}.`);
  console.log(`  ${files.length} files, ${Math.round(size / 1024)} KiB`);
  return join(temporary, filename);
}

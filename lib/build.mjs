// Type-checks and builds the package and the sample application into dist, unless dist is up to date.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

// TypeScript 7 compiles ten times as fast, but has no API yet for the Nest CLI and TypeDoc, which use `typescript`.
const TSC = 'node_modules/@typescript/native/bin/tsc';
/** Not published. It is the bundlers' input, and tests import private modules from it. */
const UNBUNDLED = 'dist/unbundled/lib';
const PAGE = 'dist/lib/dashboard/page';
const INPUTS = ['lib', 'sample-app', 'package.json', 'package-lock.json', 'tsconfig.json'];
const OUTPUTS = ['dist/lib', 'dist/cjs', UNBUNDLED, 'dist/sample-app'];
/** The digests of the last build's inputs and outputs. */
const STAMP = 'dist/build.sha256';

// Read before the build, so that a file that is saved meanwhile causes another one.
const inputDigest = digestOf(INPUTS);
const currentStamp = () => `${inputDigest} ${digestOf(OUTPUTS)}`;
if (existsSync(STAMP) && readFileSync(STAMP, 'utf8') === currentStamp()) process.exit(0);

for (const output of OUTPUTS) rmSync(output, { recursive: true, force: true });

// The page comes first, so that the library overwrites the modules that both emit.
compile('lib/dashboard/page');
compile('lib', '--outDir', UNBUNDLED);
const { bundlePackage } = await import('./bundle.mjs');
await bundlePackage(UNBUNDLED);
compile('sample-app');

for (const file of ['index.html', 'style.css']) {
  cpSync(`lib/dashboard/page/${file}`, `${UNBUNDLED}/dashboard/page/${file}`);
}
cpSync(`${UNBUNDLED}/dashboard/page`, PAGE, { recursive: true });
// Copying one file of Cytoscape spares every application the whole package.
cpSync('node_modules/cytoscape/dist/cytoscape.min.js', `${PAGE}/cytoscape.js`);
cpSync('node_modules/cytoscape/LICENSE', `${PAGE}/cytoscape.LICENSE`);
writeFileSync(STAMP, currentStamp());

function digestOf(paths) {
  const hash = createHash('sha256');
  for (const file of paths.filter(existsSync).flatMap(filesIn)) hash.update(`${file}\0`).update(readFileSync(file));
  return hash.digest('hex');
}

function filesIn(path) {
  if (!statSync(path).isDirectory()) return [path];
  const names = readdirSync(path).toSorted();
  return names.flatMap(name => filesIn(join(path, name)));
}

function compile(project, ...flags) {
  const { status } = spawnSync(process.execPath, [TSC, '-p', project, ...flags], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}

// Type-checks and builds the package and the sample application into dist.
import { spawnSync } from 'node:child_process';
import { cpSync, rmSync, writeFileSync } from 'node:fs';

// TypeScript 7 compiles ten times as fast, but has no API yet for the Nest CLI and TypeDoc, which use `typescript`.
const TSC = 'node_modules/@typescript/native/bin/tsc';
const PAGE = 'dist/lib/dashboard/page';

for (const output of ['lib', 'cjs', 'sample-app']) rmSync(`dist/${output}`, { recursive: true, force: true });

// The page comes first, so that the library overwrites the modules that both emit.
for (const project of ['lib/dashboard/page', 'lib', 'lib/tsconfig.cjs.json', 'sample-app']) {
  const { status } = spawnSync(process.execPath, [TSC, '-p', project], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}
writeFileSync('dist/cjs/package.json', JSON.stringify({ type: 'commonjs' }));

for (const file of ['index.html', 'style.css']) cpSync(`lib/dashboard/page/${file}`, `${PAGE}/${file}`);
// Copying one file of Cytoscape spares every application the whole package.
cpSync('node_modules/cytoscape/dist/cytoscape.min.js', `${PAGE}/cytoscape.js`);
cpSync('node_modules/cytoscape/LICENSE', `${PAGE}/cytoscape.LICENSE`);

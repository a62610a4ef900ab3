// Creates the tutorial's application in the folder "orders", and downloads what its image needs into "npm-cache".
// The argument is the image's npm.
import { cpSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { install, npx, pack, run } from '../../support/package-commands.mjs';
import { TUTORIAL, writeTutorialFiles } from '../../support/tutorial.mjs';

const [, cli] = /^npx (\S+) new shop$/m.exec(TUTORIAL);
const [, nestPackages] = /^npm install (?:\S+\.tgz|nestjs-gwyh) (.+)$/m.exec(TUTORIAL);
const project = resolve('orders');

await npx('.', cli, 'new', 'orders', '--skip-install', '--skip-git', '--no-observe');
writeTutorialFiles(join(project, 'src'));
cpSync(join(import.meta.dirname, 'reprice.ts'), join(project, 'src/reprice.ts'));

const tarball = `./${basename(await pack(project))}`;
const cache = `--cache=${resolve('npm-cache')}`;
await install(project, [tarball, ...nestPackages.split(' '), '--package-lock-only', cache]);
// Versions of npm disagree about optional dependencies, so the image's own fills the cache.
await run(process.execPath, [process.argv[2], 'ci', '--libc=musl', '--ignore-scripts', '--no-audit', cache], {
  cwd: project,
});

// Runs the tests of lib/nest/internals on the oldest and the newest release of each supported Nest, or on the given
// versions. It uses the existing build, so that other steps can run beside it.
//
//   npm run test:system -- nest [<version>...]
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../support/package-commands.mjs';
import { installedNest, ROOT, SUPPORTED, withNest } from './releases.mjs';

const BUILD = 'dist/unbundled';
const VITEST = [join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run', '--config', 'test/system/nest/vitest.config.ts'];

async function test(copy) {
  const nest = installedNest(copy);
  if (nest === installedNest(ROOT)) return console.log(`${nest}\nSkipped, because all other tests run on these.\n`);
  try {
    const output = await run(process.execPath, VITEST, { cwd: copy });
    console.log(`${nest}\n${output.trim().split('\n').at(-1)}\n`);
  } catch (error) {
    console.error(`${nest}\n${error.message}`);
    process.exitCode = 1;
  }
}

if (!existsSync(join(ROOT, BUILD))) throw new Error(`${BUILD} is missing. Run "npm run build" first.`);
const versions = process.argv.length > 2 ? process.argv.slice(2) : SUPPORTED;
// Side by side, because the tests mostly wait.
const results = await Promise.allSettled(
  versions.map(version => withNest(version, [BUILD, 'test', 'tsconfig.json'], test)),
);
for (const { status, reason } of results) if (status === 'rejected') throw reason;

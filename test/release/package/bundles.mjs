import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { install, run } from '../../support/package-commands.mjs';

const PROGRAM = `
import { GwyhNode } from 'nestjs-gwyh/node';
const node = new GwyhNode({ bind: '127.0.0.1:0', peers: [], logger: console });
node.start().then(() => node.close());
`;

/** Any ES module bundle needs this for its CommonJS dependencies. */
const BANNER = `--banner:js=import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);`;

/** Bundles the package in both formats, and expects each bundle to log `socket`. */
export async function checkBundles(directory, socket) {
  await install(directory, ['esbuild@0.28']);
  writeFileSync(join(directory, 'bundled.mjs'), PROGRAM);
  for (const [file, ...flags] of [
    ['bundle.cjs', '--format=cjs'],
    ['bundle.mjs', '--format=esm', BANNER],
  ]) {
    const common = ['bundled.mjs', '--bundle', '--minify', '--platform=node', '--external:sodium-native'];
    await run(join(directory, 'node_modules/.bin/esbuild'), [...common, `--outfile=${file}`, ...flags], {
      cwd: directory,
    });
    const output = await run(process.execPath, [file], { cwd: directory });
    if (!socket.test(output)) throw new Error(`${file} does not log ${socket}:\n${output}`);
  }
}

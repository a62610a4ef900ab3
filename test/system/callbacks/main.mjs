// Checks that application code runs as it does from any Node.js socket, on both sockets and on each given Node.js.
//
//   npm run test:system -- callbacks [<path of node>...]
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';

const SCENARIO = join(import.meta.dirname, 'scenario.mjs');

for (const node of process.argv.length > 2 ? process.argv.slice(2) : [process.execPath]) {
  const version = execFileSync(node, ['--version'], { encoding: 'utf8' }).trim();
  for (const socket of ['offloaded', 'plain']) {
    const { status, signal, stdout, stderr } = spawnSync(node, [SCENARIO, socket], {
      encoding: 'utf8',
      timeout: 120_000,
    });
    console.log(`Node.js ${version}, ${socket} socket: ${status === 0 ? 'passed' : `failed (${signal ?? status})`}`);
    if (status === 0) continue;
    console.log(stdout + stderr);
    process.exitCode = 1;
  }
}

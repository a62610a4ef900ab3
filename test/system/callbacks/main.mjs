// Checks that application code runs as it does from any Node.js socket, on both sockets.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

const SCENARIO = join(import.meta.dirname, 'scenario.mjs');

for (const socket of ['offloaded', 'plain']) {
  const { status, signal, stdout, stderr } = spawnSync(process.execPath, [SCENARIO, socket], {
    encoding: 'utf8',
    timeout: 120_000,
  });
  console.log(`The ${socket} socket: ${status === 0 ? 'passed' : `failed (${signal ?? status})`}`);
  if (status === 0) continue;
  console.log(stdout + stderr);
  process.exitCode = 1;
}

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';

const ARGS = ['--max-old-space-size=256', fileURLToPath(new URL('fixtures/request-flood.mjs', import.meta.url))];

it.each(['small', 'objects'])('a caller and a server with 256 MB of heap refuse a flood (%s)', async payload => {
  const server = spawn(process.execPath, [...ARGS, 'server'], { env: {}, stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void server.kill('SIGKILL'));
  const port = String((await once(server.stdout, 'data'))[0]).trim();
  const options = { env: {}, timeout: 200_000 };
  const { stdout } = await promisify(execFile)(process.execPath, [...ARGS, 'caller', port, payload], options);
  const { errors, ping } = JSON.parse(stdout);
  expect(errors.GwyhQueueFullError).toBeGreaterThan(0);
  expect(errors.GwyhBusyError).toBeGreaterThan(0);
  expect(ping).toBe('pong');
});

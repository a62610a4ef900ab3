import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { OUTSIDE_TESTS, SETUP_CHECKED_MS, warningsIn } from '../../support/logged-warnings.mjs';

const MAIN = join(import.meta.dirname, '../../../dist/sample-app/main.js');

async function startInstance(settings, main = MAIN) {
  const env = { ...process.env, ...OUTSIDE_TESTS, NO_COLOR: '1', PORT: '0', GWYH_BIND: '127.0.0.1:0', ...settings };
  const child = spawn(process.execPath, [main], { env, stdio: ['pipe', 'pipe', 'pipe', 'ipc'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (log += chunk));
  const [{ listening }] = await once(child, 'message');
  const address = await vi.waitFor(() => /Listening on (\S+): cluster/.exec(log)[1]);
  return { child, address, product: `${listening}/products/chair`, readLog: () => log };
}

async function stop({ child, readLog }) {
  child.kill('SIGTERM');
  await once(child, 'close');
  expect(warningsIn(readLog())).toEqual([]);
}

it('the sample application logs no warning from its start to its shutdown, also while one of two replicas restarts', async () => {
  const CATALOGUE_DIR = mkdtempSync(join(tmpdir(), 'gwyh-sample-'));
  onTestFinished(() => rmSync(CATALOGUE_DIR, { recursive: true }));
  const settings = { CATALOGUE_DIR, GWYH_KEYS: `hex:${randomBytes(32).toString('hex')}` };
  const first = await startInstance({ ...settings, GWYH_PEERS: '[]' });
  const startSecond = () => startInstance({ ...settings, GWYH_PEERS: first.address });
  let second = await startSecond();
  await sleep(SETUP_CHECKED_MS);

  const read = async () => (await fetch(second.product)).text();
  const write = priceCents => {
    const body = JSON.stringify({ name: 'Chair', priceCents });
    return fetch(first.product, { method: 'PUT', headers: { 'content-type': 'application/json' }, body });
  };
  for (const priceCents of [1_234, 5_678]) {
    await write(priceCents);
    await expect.poll(read, { timeout: 20_000 }).toContain(`"priceCents":${priceCents}`);
  }

  await stop(second);
  await write(9_012);
  second = await startSecond();
  await expect.poll(read, { timeout: 20_000 }).toContain('"priceCents":9012');

  await stop(second);
  await stop(first);
});

it('a single instance with only the cache logs no warning through a start, a write and a stop', async () => {
  const instance = await startInstance({ GWYH_PEERS: '[]' }, join(import.meta.dirname, 'cache-only-app.mjs'));
  await sleep(SETUP_CHECKED_MS);
  expect(await (await fetch(instance.product, { method: 'PUT' })).json()).toBe(1);
  await stop(instance);
});

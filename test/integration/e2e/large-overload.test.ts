import 'reflect-metadata';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { lastValueFrom } from 'rxjs';
import { expect, it, onTestFinished } from 'vitest';
import { GwyhClientProxy, GwyhNode } from '../../../lib/index.js';

const keys = `hex:${'5a3c'.repeat(16)}`;
const logger = { log() {}, warn() {}, error() {} };

/** Twice the handler's capacity. */
const INTERVAL_MS = 10;
const MEASURED_FROM_MS = 10_000;
const MEASURED_MS = 5_000;

it('large requests are still answered near the capacity of their handler at twice that load', async () => {
  const replica = fork(new URL('fixtures/converter.mjs', import.meta.url), [keys], { execArgv: [] });
  onTestFinished(() => void replica.kill('SIGKILL'));
  const [port] = await once(replica, 'message');
  const node = new GwyhNode({ logger, keys, bind: '127.0.0.1:0', peers: [`127.0.0.1:${port}`] });
  onTestFinished(() => node.close());
  const client = new GwyhClientProxy(node, { logger, requests: true });
  await node.start();
  await lastValueFrom(client.send('convert', ''));

  const text = 'x'.repeat(20_000);
  const startedAt = performance.now();
  const elapsedMs = () => performance.now() - startedAt;
  let answered = 0;
  const count = () => elapsedMs() >= MEASURED_FROM_MS && answered++;
  for (let dueMs = 0; elapsedMs() < MEASURED_FROM_MS + MEASURED_MS; dueMs += INTERVAL_MS) {
    if (dueMs > elapsedMs()) await sleep(dueMs - elapsedMs());
    client.send('convert', { text }, { timeoutMs: 3_000 }).subscribe({ next: count, error() {} });
  }
  const capacity = MEASURED_MS / (2 * INTERVAL_MS);
  expect(answered).toBeGreaterThan(0.4 * capacity);
});

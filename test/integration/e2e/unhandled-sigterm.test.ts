import 'reflect-metadata';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhClientProxy, GwyhNode, GwyhServer } from '../../../lib/index.js';

const PATIENT = { timeout: 10_000 };
const KEYS = [`hex:${'5a'.repeat(32)}`];

/** Starts the application, has it begin a job and a request, and sends SIGTERM. */
async function signalBusyApp({ keys = KEYS, warning, ...settings } = {}) {
  const logger = { log() {}, warn() {}, error() {} };
  const node = new GwyhNode({ bind: '127.0.0.1:0', peers: [], keys: keys ?? undefined, logger });
  onTestFinished(() => node.close());
  const seen = [];
  const server = new GwyhServer(node, { logger });
  server.addHandler('job.done', async () => void seen.push('job done'), true);
  await new Promise(resolve => server.listen(resolve));
  node.on('left', () => seen.push('left'));

  const argument = JSON.stringify({ peer: `127.0.0.1:${node.address.port}`, keys: keys ?? undefined, ...settings });
  const env = { ...process.env, VITEST_WORKER_ID: undefined };
  const child = fork(new URL('fixtures/app-without-hooks.mjs', import.meta.url), [argument], {
    env,
    execArgv: [],
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
  });
  const output = readText(child.stdout);
  onTestFinished(() => void child.kill('SIGKILL'));
  const endedBy = once(child, 'close').then(([, signal]) => signal);
  const [{ url }] = await once(child, 'message');
  child.on('message', text => seen.push(text));
  // The application listens before it has joined.
  await expect.poll(() => node.members(), PATIENT).toHaveLength(1);

  const worker = new GwyhClientProxy(node, { requests: true, logger }).forService('worker');
  worker.emit('job', 1);
  const ask = () => lastValueFrom(worker.send('ask', 1)).catch(error => error.name);
  const reply = ask();
  const page =
    url &&
    fetch(`${url}/slow`)
      .then(response => response.text())
      .catch(String);
  await expect.poll(() => seen, PATIENT).toHaveLength(url ? 3 : 2);
  const isLogged = () => child.send('warnings') && seen.some(line => line.includes(warning));
  if (warning !== undefined) await vi.waitUntil(isLogged, PATIENT);
  seen.length = 0;
  child.kill('SIGTERM');
  await pause(200);
  return { child, seen, url, ask, reply, page, endedBy, output };
}

describe('SIGTERM without shutdown hooks', () => {
  it.each([
    ['GwyhModule', {}, 'page'],
    ['GwyhModule after another client has closed', { closesOtherClient: true }, 'page'],
    ['a standalone server and client', { isStandalone: true }, undefined],
  ])('finishes the work of %s, runs no hook, announces no leave, and ends the process', async (_, settings, text) => {
    const { child, seen, reply, page, endedBy } = await signalBusyApp(settings);
    child.send('finish');
    expect([await reply, await page, await endedBy]).toEqual(['answer', text, 'SIGTERM']);
    await pause(100);
    expect(seen).toEqual(['job done']);
  });

  it('refuses new HTTP requests, and ends the process at once the second time', async () => {
    const { child, url, endedBy } = await signalBusyApp();
    await expect(fetch(url)).rejects.toThrow('fetch failed');
    child.kill('SIGTERM');
    expect(await Promise.race([endedBy, pause(3_000)])).toBe('SIGTERM');
  });

  it('waits for no open stream on a development machine, which has no key', async () => {
    const { child, endedBy } = await signalBusyApp({ keys: null, hasStream: true });
    child.send('finish');
    expect(await Promise.race([endedBy, pause(3_000)])).toBe('SIGTERM');
  });

  it('is left to any other listener', async () => {
    const { child, seen, url, ask } = await signalBusyApp({ hasListener: true });
    child.send('finish');
    expect([await ask(), (await fetch(url)).status, seen[0]]).toEqual(['answer', 404, 'own listener ran']);
  });
});

describe('SIGTERM beside signal-exit', () => {
  it.each([[[3]], [[4]], [[3, 4]], [[4, 3]]])(
    'finishes the work, and then runs the callbacks of %j',
    async signalExits => {
      const { child, seen, reply, page, endedBy, output } = await signalBusyApp({ signalExits });
      child.send('finish');
      expect([await reply, await page, await endedBy]).toEqual(['answer', 'page', 'SIGTERM']);
      await expect.poll(() => seen).toEqual(['job done']);
      for (const version of signalExits) expect(await output).toContain(`version ${version} saw SIGTERM`);
    },
  );

  it('warns of the missing hooks, and ends the process at once the second time', async () => {
    const { child, endedBy, output } = await signalBusyApp({
      signalExits: [4, 3],
      warning: 'GWYH_SHUTDOWN_HOOKS_DISABLED',
    });
    child.kill('SIGTERM');
    expect(await Promise.race([endedBy, pause(3_000)])).toBe('SIGTERM');
    expect(await output).toBe('version 4 saw SIGTERM\nversion 3 saw SIGTERM\n');
  });

  it('fails the emit of a callback that keeps the process alive, instead of leaving it pending', async () => {
    const { child, output } = await signalBusyApp({ emitsOnExit: true });
    child.send('finish');
    expect(await output).toBe('GwyhClosedError');
  });

  it("is left to the application's listener", async () => {
    const { child, seen, ask } = await signalBusyApp({ signalExits: [4], hasListener: 'always' });
    child.send('finish');
    expect([await ask(), seen[0]]).toEqual(['answer', 'own listener ran']);
  });
});

async function runScript(settings) {
  const env = { ...process.env, VITEST_WORKER_ID: undefined };
  const script = new URL('fixtures/script-without-hooks.mjs', import.meta.url);
  const child = fork(script, [JSON.stringify(settings)], { env, execArgv: [], silent: true });
  onTestFinished(() => void child.kill('SIGKILL'));
  const [code, signal] = await once(child, 'exit');
  return signal ?? code;
}

describe('SIGTERM in a script', () => {
  it.each([false, true])('ends it if close() follows synchronous work (standalone: %s)', async isStandalone => {
    expect(await runScript({ work: 'closes', peers: [], isStandalone })).toBe('SIGTERM');
  });

  it.each([
    ['emits', 'SIGTERM'],
    ['broadcasts', 143],
  ])('ends one that %s in a loop with %s', async (work, end) => {
    const node = new GwyhNode({ bind: '127.0.0.1:0', peers: [], logger: { log() {}, warn() {}, error() {} } });
    onTestFinished(() => node.close());
    await node.start();
    expect(await runScript({ work, peers: [`127.0.0.1:${node.address.port}`] })).toBe(end);
  });
});

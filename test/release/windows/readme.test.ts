// Runs each example of the README in two processes, without any configuration.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { OUTSIDE_TESTS, SETUP_CHECKED_MS, warningsIn } from '../../support/logged-warnings.mjs';
import { transpile } from '../../support/transpile.js';

const ROOT = join(import.meta.dirname, '../../..');
const README = readFileSync(join(ROOT, 'README.md'), 'utf8');
const COMMAND = /^\$ curl (?:-X (\w+) )?localhost:300(\d)(\S+)(?: -d (\S+))?(?: +# (loads )?(\d+).*)?$/gm;
/** A reader needs longer than this to enter the next command. */
const TYPING_MS = 500;
/** The README asks for this wait. */
const AFTER_WRITE_MS = 1_000;
const PATIENTLY = { timeout: 60_000 };

it('the tests run on Node.js for Windows', () => {
  expect(process.platform).toBe('win32');
});

it("the cache's example gives the prices and loads that the README shows", async () => {
  const instances = await startTwice('class PricesController');
  const commands = [...README.matchAll(COMMAND)];
  expect(commands).toHaveLength(5);
  for (const [command, method, index, path, form, loads, price = ''] of commands) {
    const instance = instances[index];
    const logged = instance.log.length;
    const body = form && new URLSearchParams(form);
    const response = await fetch(`http://localhost:300${index}${path}`, { method, body });
    await delay(TYPING_MS + (method === 'PUT' ? AFTER_WRITE_MS : 0));
    const hasLoaded = instance.log.includes('Loading tea', logged);
    expect([command, await response.text(), hasLoaded]).toEqual([command, price, loads !== undefined]);
  }
  await expectNoWarnings(instances);
});

it("the transport's example delivers an event to the other instance", async () => {
  const [sender, receiver] = await startTwice('class CacheController');
  sender.child.send('a');
  await expect.poll(() => receiver.log, PATIENTLY).toContain('drop a');
  await expectNoWarnings([sender, receiver]);
});

/** Starts the example that contains this text. Its folder is inside the project, so that its imports resolve. */
async function startTwice(text) {
  const cwd = mkdtempSync(join(ROOT, 'dist/readme-'));
  const [, code] = [...README.matchAll(/^```ts[^\n]*\n(.*?)^```$/gms)].find(([block]) => block.includes(text));
  writeFileSync(join(cwd, 'app.ts'), code);
  transpile(join(cwd, 'app.ts'), join(cwd, 'app.js'));
  const instances = ['3000', '3001'].map(port => start(cwd, port));
  for (const instance of instances) await expect.poll(() => instance.log, PATIENTLY).toContain('Joined');
  return instances;
}

function start(cwd, port) {
  const env = { ...process.env, ...OUTSIDE_TESTS };
  const child = fork(join(import.meta.dirname, 'instance.mjs'), [port], { cwd, env, execArgv: [], silent: true });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill();
    await exited;
  });
  const instance = { child, log: '' };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (instance.log += chunk));
  return instance;
}

async function expectNoWarnings(instances) {
  await delay(SETUP_CHECKED_MS);
  expect(instances.flatMap(({ log }) => warningsIn(log))).toEqual([]);
}

/* oxlint-disable vitest/expect-expect -- the assertions are in expectCleanStop() */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { describe, it } from 'vitest';
import { ROOT, SUPPORTED, withNest } from '../../system/nest/releases.mjs';

const APP = 'test/release/integration/fixtures/stopping-app.mjs';
const ROLES = ['keep-alive', 'silent-job', 'failing-hook'];

const nextMessage = async child => (await once(child, 'message'))[0];

function ask(child, command) {
  child.send(command);
  return nextMessage(child);
}

/** Keeps one connection busy for about 15 s, and calls `stop` during the first request. Returns the status codes. */
async function keepWriting(url, stop) {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const statuses = [];
  for (let i = 0; i < 150; i++) {
    const put = request(url, { method: 'PUT', agent, headers: { expect: '100-continue' } }).end();
    if (i === 0) put.on('continue', stop);
    const [response] = await once(put, 'response');
    await once(response.resume(), 'end');
    statuses.push(response.statusCode);
  }
  agent.destroy();
  return statuses;
}

async function expectCleanStop(root, role, { expect, onTestFinished }) {
  function start(...args) {
    const child = fork(join(root, APP), args, { execArgv: [] });
    onTestFinished(() => void child.kill('SIGKILL'));
    return child;
  }
  const reader = start('reader');
  const writer = start(role, await nextMessage(reader));
  const url = await nextMessage(writer);
  // The join flushes the cache.
  await pause(2_000);
  await ask(reader, 'fill');

  const exited = once(writer, 'exit');
  const stop = () => writer.kill('SIGTERM');
  let statuses = [];
  if (role === 'keep-alive') statuses = await keepWriting(url, stop);
  else stop();

  expect(await exited).toEqual(role === 'failing-hook' ? [0, null] : [null, 'SIGTERM']);
  expect(statuses.filter(status => status !== 200)).toEqual([]);
  // The shutdown hook writes once.
  const writes = statuses.length + 1;
  await expect
    .poll(() => ask(reader, 'count'), { timeout: 5_000 })
    .toEqual({ events: writes, jobs: writes, requests: writes, invalidations: writes });
}

describe
  .skipIf(process.platform === 'win32')
  .concurrent('after SIGTERM, a process loses nothing and exits by itself', { timeout: 180_000 }, () => {
    it.for(ROLES)('on the installed Nest (%s)', (role, context) => expectCleanStop(ROOT, role, context));

    it('on the oldest Nest, which skips the remaining hooks after one has thrown', context =>
      withNest(SUPPORTED[0], ['package.json', 'dist/lib', APP], copy =>
        Promise.all(ROLES.map(role => expectCleanStop(copy, role, context))),
      ));
  });

import { execFile, fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { compileFixture } from './fixtures/compile-fixture.js';

const POLL = { timeout: 30_000 };

it('CacheInterceptor is coherent across three processes', async () => {
  let price = 'first';
  let isSlow = false;
  const database = createServer((_request, response) => isSlow || response.end(price)).listen(0, '127.0.0.1');
  onTestFinished(() => void database.close());
  await once(database, 'listening');
  const program = compileFixture('cached-app');
  async function start(peers) {
    const DATABASE_URL = `http://127.0.0.1:${database.address().port}`;
    const child = fork(program, { env: { DATABASE_URL, GWYH_BIND: '127.0.0.1:0', GWYH_PEERS: peers } });
    onTestFinished(() => void child.kill('SIGKILL'));
    return (await once(child, 'message'))[0];
  }
  const first = await start('[]');
  const apps = [first, ...(await Promise.all([start(first.address), start(first.address)]))];
  const statuses = () => Promise.all(apps.map(async ({ url }) => (await fetch(`${url}/status`)).json()));
  let sent = 0;
  async function delivered() {
    const expected = 2 * ++sent;
    await expect
      .poll(async () => (await statuses()).reduce((sum, each) => sum + each.received, 0), POLL)
      .toBe(expected);
  }
  async function read({ url }) {
    const response = await fetch(`${url}/price`);
    const outcome = response.headers.get('x-cache');
    if (outcome === 'MISS') await delivered();
    return `${outcome} ${await response.text()}`;
  }
  async function write(value) {
    price = value;
    await fetch(`${first.url}/price`, { method: 'DELETE' });
    await delivered();
  }
  async function expectOneLoadEach() {
    for (const outcome of ['MISS', 'HIT']) for (const app of apps) expect(await read(app)).toBe(`${outcome} ${price}`);
  }
  await expect.poll(statuses, POLL).toMatchObject(apps.map(() => ({ isReady: true })));

  await expectOneLoadEach();
  await write('second');
  await expectOneLoadEach();

  await write('third');
  isSlow = true;
  const overtaken = read(first);
  const [, response] = await once(database, 'request');
  isSlow = false;
  await write('fourth');
  response.end('third');
  expect(await overtaken).toBe('MISS third');
  await expectOneLoadEach();
});

it('memory is flat at ten times the size bound', async () => {
  const program = fileURLToPath(new URL('fixtures/cache-memory.mjs', import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, ['--expose-gc', program], { env: {} });
  const { growth, entries } = JSON.parse(stdout);
  expect(entries).toBe(10_000);
  expect(Math.max(...growth) / growth[0]).toBeLessThan(1.1);
});

// Needs redis-server on the PATH.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { transpile } from '../../support/transpile.js';
import { compileFixture } from './fixtures/compile-fixture.js';
import { startRedis } from './fixtures/redis-server.js';

const KEY = `hex:${'0123456789abcdef'.repeat(4)}`;

/** Returns the answers of three replicas that get the requests in turn. A value from the database names its load. */
async function runShop(variables) {
  let loads = 0;
  const database = createServer(({ url }, response) => response.end(`${url} #${++loads}`)).listen(0, '127.0.0.1');
  onTestFinished(() => void database.close());
  await once(database, 'listening');
  const program = compileFixture('cached-app');
  const sessionStore = join(dirname(program), 'session-store.js');
  transpile(join(import.meta.dirname, '../../../docs/examples/session-store.ts'), sessionStore);

  const replicas = [];
  async function start() {
    const env = {
      ...variables,
      DATABASE_URL: `http://127.0.0.1:${database.address().port}`,
      SESSION_STORE: pathToFileURL(sessionStore).href,
      GWYH_KEYS: KEY,
      GWYH_BIND: '127.0.0.1:0',
      GWYH_PEERS: replicas.map(({ address }) => address).join() || '[]',
    };
    const child = fork(program, { env });
    onTestFinished(() => void child.kill('SIGKILL'));
    replicas.push({ child, ...(await once(child, 'message'))[0] });
  }
  async function stopOldest(signal) {
    const { child } = replicas.shift();
    child.kill(signal);
    await once(child, 'exit');
  }

  const answers = [];
  const cookies = new Map();
  async function ask(method, path, user = '') {
    const { url } = replicas[answers.length % replicas.length];
    const response = await fetch(`${url}/${path}`, { method, headers: { cookie: cookies.get(user) ?? '' } });
    const [cookie] = response.headers.getSetCookie();
    if (cookie !== undefined) cookies.set(user, cookie.split(';')[0]);
    answers.push(`${method} ${path} ${user}: ${await response.text()}`);
    // CacheInterceptor replies before its set() has ended, on Redis too.
    if (response.headers.get('x-cache') === 'MISS') await new Promise(resolve => setTimeout(resolve, 300));
  }

  const rounds = [];
  async function playRound(name) {
    rounds.push(name);
    for (const user of [name, `leaver-${name}`]) {
      await ask('POST', `codes/${user}/1234`);
      await ask('POST', `logins/${user}/0000`, user);
      await ask('POST', `logins/${user}/1234`, user);
      await ask('POST', `logins/${user}/1234`);
    }
    await ask('POST', 'logout', `leaver-${name}`);
    await ask('POST', `tokens/${name}`);
    for (let i = 0; i < 2; i++) await ask('POST', 'logins/guesser/0000');
    await ask('POST', 'changes/changing');
    for (const id of [...rounds, 'changing']) {
      for (const user of [id, `leaver-${id}`]) await ask('GET', 'me', user);
      for (const kind of ['tokens', 'rows', 'rows', 'pages', 'pages']) await ask('GET', `${kind}/${id}`);
    }
  }

  for (let i = 0; i < 3; i++) await start();
  await playRound('first');
  for (let i = 0; i < 3; i++) {
    await start();
    await stopOldest('SIGTERM');
    await playRound(`deploy-${i}`);
  }
  await stopOldest('SIGKILL');
  await playRound('kill');
  while (replicas.length > 0) await stopOldest('SIGKILL');
  return answers;
}

it('three processes answer as on Redis, through a rolling deploy and a kill', async () => {
  const onRedis = await runShop({ REDIS_SOCKET: await startRedis(onTestFinished) });
  expect(onRedis.filter(answer => answer.endsWith('welcome'))).toHaveLength(10);
  expect(onRedis.filter(answer => answer.endsWith('locked'))).toHaveLength(5);
  expect(onRedis).toContain('GET me first: first');
  expect(await runShop({})).toEqual(onRedis);
});

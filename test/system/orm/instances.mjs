import { fork } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';

/** Connections of each instance. */
export const POOL_SIZE = 4;
const PATIENCE_MS = 20_000;

export async function until(condition) {
  const deadline = performance.now() + PATIENCE_MS;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`This did not become true: ${condition}`);
    await sleep(10);
  }
}

export const callAll = (instances, ...call) => Promise.all(instances.map(each => each.call(...call)));

export async function countAll(instances, name) {
  return (await callAll(instances, 'probe/state')).reduce((sum, state) => sum + state[name], 0);
}

/** One process of the application. */
class Instance {
  /** Its warnings and errors. */
  log = '';

  async start(main, env) {
    this.child = fork(main, { env, silent: true });
    this.exit = once(this.child, 'close');
    for (const stream of [this.child.stdout, this.child.stderr]) stream.on('data', chunk => (this.log += chunk));
    const [message] = await Promise.race([once(this.child, 'message'), this.exit]);
    if (message?.url === undefined) throw new Error(`The application did not start:\n${this.log}`);
    return Object.assign(this, message);
  }

  async call(path, ...args) {
    return JSON.parse(await this.reply(path, ...args)).result;
  }

  /** Returns the body as it was sent. */
  async reply(path, ...args) {
    const response = await fetch(`${this.url}/${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(args),
      signal: AbortSignal.timeout(PATIENCE_MS),
    });
    const body = await response.text();
    if (!response.ok) throw new Error(`${path} failed: ${JSON.parse(body).message}`);
    return body;
  }

  async count(name) {
    return (await this.call('probe/state'))[name];
  }

  /** Waits until the calls have paused, runs `meanwhile`, and returns the results of the calls. */
  async whilePaused(calls, meanwhile) {
    const pausing = until(async () => (await this.count('paused')) === calls.length);
    const resuming = pausing.then(meanwhile).finally(() => this.call('probe/resume'));
    const [results] = await Promise.all([Promise.all(calls), resuming]);
    return results;
  }

  stop(signal = 'SIGKILL') {
    this.child.kill(signal);
    return this.exit;
  }
}

/** Starts three processes, and waits until they know each other. */
export async function startInstances(main, settings) {
  // A developer's own settings must not connect them to a real cluster or database.
  const inherited = Object.entries(process.env).filter(([name]) => !/^(GWYH_|PG|MIKRO_ORM_|DATABASE_URL)/.test(name));
  const node = { GWYH_BIND: '127.0.0.1:0', GWYH_KEYS: `hex:${randomBytes(32).toString('hex')}` };
  const env = { ...Object.fromEntries(inherited), ...node, ...settings, POOL_SIZE, NO_COLOR: 1 };
  const first = await new Instance().start(main, { ...env, GWYH_PEERS: '[]' });
  const others = await Promise.all([1, 2].map(() => new Instance().start(main, { ...env, GWYH_PEERS: first.address })));
  const instances = [first, ...others];
  for (const each of instances) await until(async () => (await each.count('members')) === 2);
  return instances;
}

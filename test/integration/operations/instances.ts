import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';

export const INSTANCE = join(import.meta.dirname, 'instance.mjs');

export const eventually = check => vi.waitFor(check, { timeout: 60_000, interval: 250 });

/** Starts a process that ends with the test. */
export function startProcess(command, args, env = {}, stderr = 'inherit') {
  const child = spawn(command, args, { env: { PATH: process.env.PATH, ...env }, stdio: ['ignore', 'pipe', stderr] });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await exited;
  });
  return child;
}

/** Resolves with a function that runs a command of instance.mjs. */
export async function startInstance(env = {}) {
  const child = startProcess(process.execPath, [INSTANCE], { GWYH_BIND: '127.0.0.1:0', GWYH_PEERS: '[]', ...env });
  const url = String(await once(child.stdout, 'data')).trim();
  return async command => (await fetch(`${url}/${command}`)).json();
}

/** Starts one instance per environment, and waits until all know each other. */
export async function startCluster([first, ...rest]) {
  const seed = await startInstance(first);
  const GWYH_PEERS = `127.0.0.1:${(await seed('state')).port}`;
  const instances = [seed, ...(await Promise.all(rest.map(env => startInstance({ ...env, GWYH_PEERS }))))];
  for (const instance of instances) await untilMembers(instance, rest.length);
  return instances;
}

export function untilMembers(instance, count) {
  return eventually(async () => {
    const { members, logs } = await instance('state');
    if (members !== count) throw new Error(`${members} of ${count} members:\n${logs.join('\n')}`);
  });
}

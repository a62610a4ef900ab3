import { fork } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { installRecipes } from '../../integration/docs/install-recipes.js';
import { ROOT } from '../../repository/docs/pages.js';
import { startPostgres } from '../../system/orm/postgres.mjs';

/** BullMQ takes up to a minute to notice that a job's worker has gone. */
const WAIT = { timeout: 120_000, interval: 50 };

const children = [];
/** The replica that last started each job, and the name of each job that has run to its end. */
const [startedBy, sent] = [new Map(), []];
let folder, postgres, replicas;

const namesOf = (prefix, count) => Array.from({ length: count }, (_, i) => `${prefix}-${i}`);
const sentOf = prefix => sent.filter(name => name.startsWith(prefix));
const addAll = (replica, names) =>
  replica.call(
    'addBulk',
    names.map(name => ({ name, data: {} })),
  );

async function startReplica() {
  const env = { DATABASE_URL: `postgres://postgres@/postgres?host=${postgres.host}` };
  const child = fork(join(folder, 'main.js'), { env, execArgv: [], stdio: ['ignore', 'ignore', 'ignore', 'ipc'] });
  children.push(child);
  const exit = once(child, 'exit');
  async function answer() {
    const ended = exit.then(([code]) => [{ error: `The replica has ended with ${code}.` }]);
    const [{ result, error }] = await Promise.race([once(child, 'answer'), ended]);
    if (error !== undefined) throw new Error(error);
    return result;
  }
  const replica = { call: (...call) => child.send(call) && answer(), kill: signal => child.kill(signal) && exit };
  child.on('message', message => {
    if (message.started) startedBy.set(message.started, replica);
    if (message.sent) sent.push(message.sent);
    if (message.answer) child.emit('answer', message.answer);
  });
  await answer();
  return replica;
}

/** Sends the signal to the replica that is in the middle of this job, and starts another one. */
async function interrupt(name, signal) {
  await replicas[0].call('add', name, { ms: 2_000 });
  const worker = await vi.waitUntil(() => startedBy.get(name), WAIT);
  await worker.kill(signal);
  replicas = [...replicas.filter(each => each !== worker), await startReplica()];
}

beforeAll(async () => {
  folder = mkdtempSync(join(ROOT, 'dist/jobs-'));
  await installRecipes(folder);
  copyFileSync(join(import.meta.dirname, 'fixtures/jobs-app.mjs'), join(folder, 'main.js'));
  postgres = await startPostgres();
  // Both create the tables at once.
  replicas = await Promise.all([startReplica(), startReplica()]);
});

afterAll(async () => {
  for (const child of children) child.kill('SIGKILL');
  await postgres?.stop();
  rmSync(folder, { recursive: true, force: true });
});

describe('two replicas with BullMQ on PostgreSQL', () => {
  it('share a backlog, and run each job once', async () => {
    const names = namesOf('backlog', 300);
    await addAll(replicas[0], names);
    await vi.waitUntil(() => sentOf('backlog').length >= names.length, WAIT);
    expect(sentOf('backlog').toSorted()).toEqual(names.toSorted());
    expect(new Set(startedBy.values()).size).toBe(2);
  });

  it('retry a job that fails', async () => {
    await replicas[0].call('add', 'retried', { failures: 2 }, { attempts: 3, backoff: 200 });
    await expect.poll(() => sentOf('retried'), WAIT).toEqual(['retried']);
  });

  it('finish the running job in a deploy', async () => {
    await interrupt('deployed', 'SIGTERM');
    expect(sentOf('deployed')).toEqual(['deployed']);
  });

  it('repeat the job of a killed worker, and lose no job in a crash of the database', async () => {
    await interrupt('killed', 'SIGKILL');
    expect(sentOf('killed')).toEqual([]);
    const names = namesOf('outage', 300);
    await replicas[0].call('upsertJobScheduler', 'tick', { every: 1_000 }, { data: {} });
    await replicas[0].call('add', 'delayed', {}, { delay: 4_000 });
    await addAll(replicas[0], names);
    await vi.waitUntil(() => sentOf('outage').length >= 20, WAIT);

    await postgres.stop();
    expect(sentOf('outage').length).toBeLessThan(names.length);
    await expect(replicas[0].call('add', 'refused', {})).rejects.toThrow(/connect/i);
    await expect(startReplica()).rejects.toThrow('The replica has ended with 1.');
    await sleep(5_000);
    await postgres.start();

    const ticks = sentOf('tick').length;
    for (const replica of replicas) await replica.call('add', 'after', {});
    await expect.poll(() => sentOf('after'), WAIT).toHaveLength(2);
    await expect.poll(() => [...new Set(sentOf('outage'))].toSorted(), WAIT).toEqual(names.toSorted());
    await expect.poll(() => [sentOf('delayed'), sentOf('killed')], WAIT).toEqual([['delayed'], ['killed']]);
    await expect.poll(() => sentOf('tick').length, WAIT).toBeGreaterThan(ticks + 2);
    await expect.poll(() => replicas[0].call('getWorkersCount'), WAIT).toBe(2);
  });
});

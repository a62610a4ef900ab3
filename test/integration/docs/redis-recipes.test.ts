import { fork } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { Pool } from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ROOT } from '../../repository/docs/pages.js';
import { freePorts } from '../../support/processes/free-ports.js';
import { startPostgres } from '../../system/orm/postgres.mjs';
import { startRedis } from '../e2e/fixtures/redis-server.js';
import { testDurableValues } from './durable-values-suite.js';
import { installRecipes } from './install-recipes.js';

const WAIT = { timeout: 40_000, interval: 50 };

const children = [];
let folder, postgres, databaseUrl, pool, replicas;

async function startReplica(port) {
  const address = `127.0.0.1:${port}`;
  const env = { DATABASE_URL: databaseUrl, GWYH_KEYS: `hex:${'5e0c91d7'.repeat(8)}` };
  const child = fork(join(folder, 'main.js'), [address], { env, execArgv: [] });
  children.push(child);
  const exit = once(child, 'exit');
  const answer = async () => (await Promise.race([once(child, 'message'), exit]))[0] ?? {};
  const { url } = await answer();
  return {
    address,
    status: async () => (await fetch(url)).status,
    call: async (...call) => child.send(call) && (await answer()).result,
    kill: (signal = 'SIGKILL') => child.kill(signal) && exit,
  };
}

/** The replicas get new ports, and can find each other only through the table. */
async function startReplicas(count) {
  const started = await Promise.all((await freePorts(count)).map(startReplica));
  for (const each of started) await vi.waitUntil(async () => (await each.call('members')) >= 2, WAIT);
  return started;
}

const callAll = (...call) => Promise.all(replicas.map(each => each.call(...call)));

const readPeers = async () => (await pool.query('SELECT address FROM peers')).rows.map(row => row.address);
const readTicks = async () => (await pool.query('SELECT tick FROM runs')).rows.map(({ tick }) => tick);

async function expectTicksOnce() {
  const before = (await readTicks()).length;
  await expect.poll(async () => (await readTicks()).length, WAIT).toBeGreaterThan(before);
  const ticks = await readTicks();
  expect(ticks).toEqual([...new Set(ticks)]);
}

beforeAll(async () => {
  // Inside the package, "nestjs-gwyh" resolves to the build, as it does for users.
  folder = mkdtempSync(join(ROOT, 'dist/redis-recipes-'));
  postgres = await startPostgres();
  databaseUrl = `postgres://postgres@/postgres?host=${postgres.host}`;
  pool = new Pool({ connectionString: databaseUrl });
  const tables = await installRecipes(folder);
  copyFileSync(join(import.meta.dirname, 'redis-recipes-app.mjs'), join(folder, 'main.js'));
  await pool.query(`${tables} CREATE TABLE runs (tick bigint);`);
  replicas = await startReplicas(3);
});

afterAll(async () => {
  for (const child of children) child.kill('SIGKILL');
  await pool?.end();
  await postgres?.stop();
  for (const path of [folder, postgres?.host].filter(Boolean)) rmSync(path, { recursive: true, force: true });
});

// These are the steps of one story, because each start of the replicas takes seconds.
describe('three replicas', () => {
  it('admit ten requests together', async () => {
    const statuses = [];
    for (let i = 0; i < 13; i++) {
      statuses.push(await replicas[i % 3].status());
      await sleep(50);
    }
    expect(statuses).toEqual([...Array(10).fill(200), 429, 429, 429]);
  });

  it('refuse a token as soon as it is revoked, although they had cached it as valid', async () => {
    expect(await callAll('isRevoked', 'stolen')).toEqual([false, false, false]);
    await replicas[0].call('revoke', 'stolen');
    expect(await callAll('isRevoked', 'stolen')).toEqual([true, true, true]);
  });

  it('accept a code once', async () => {
    const code = await replicas[0].call('issue', 'ann');
    expect((await callAll('redeem', 'ann', code)).toSorted()).toEqual([false, false, true]);
  });

  it('run each cron tick once', expectTicksOnce);
});

describe('after a kill, the replacement', () => {
  beforeAll(async () => {
    await replicas[0].kill();
    // An error would end this replica.
    await replicas[1].call('revoke', 'late');
    [replicas[0]] = await startReplicas(1);
  });

  // Counting alone, it would admit all these attempts.
  it('learns the block', async () => {
    await expect.poll(() => replicas[0].status(), { timeout: 4_500, interval: 500 }).toBe(429);
  });
  it('refuses the token', async () => expect(await replicas[0].call('isRevoked', 'stolen')).toBe(true));
  it('refuses one that was revoked just after the kill, as the others do', async () => {
    expect(await callAll('isRevoked', 'late')).toEqual([true, true, true]);
  });
  it('runs no tick twice', expectTicksOnce);
});

describe('after a kill of all, the new replicas', () => {
  let used, unused;

  beforeAll(async () => {
    [used, unused] = [await replicas[0].call('issue', 'bob'), await replicas[1].call('issue', 'eve')];
    await replicas[2].call('redeem', 'bob', used);
    await Promise.all(replicas.map(each => each.kill()));
    replicas = await startReplicas(3);
  });

  it('revive no token', async () => {
    expect(await callAll('isRevoked', 'stolen')).toEqual([true, true, true]);
    expect(await callAll('isRevoked', 'valid')).toEqual([false, false, false]);
  });

  it('accept only the unused code', async () => {
    expect(await replicas[0].call('redeem', 'bob', used)).toBe(false);
    expect(await replicas[0].call('redeem', 'eve', unused)).toBe(true);
  });

  it('run no tick twice', expectTicksOnce);
});

it('a replica that stops gracefully deletes its row', async () => {
  expect(await readPeers()).toContain(replicas[0].address);
  await replicas[0].kill('SIGTERM');
  expect(await readPeers()).not.toContain(replicas[0].address);
  expect(await readPeers()).toContain(replicas[1].address);
});

describe('the recipes on pg', () => {
  const subject = {};
  beforeAll(async () => {
    // Their cron job writes to the same table.
    await Promise.all(replicas.map(each => each.kill()));
    const { DurableValues } = await import(join(folder, 'durable-values.js'));
    const { OneTimeCodes } = await import(join(folder, 'one-time-codes.js'));
    const values = new DurableValues(pool);
    Object.assign(subject, {
      values,
      codes: new OneTimeCodes(values),
      sql: async text => (await pool.query(text)).rows,
    });
    return () => values.onModuleDestroy();
  });

  testDurableValues(subject);

  it('copy the keys with a prefix from Redis, with their lifetimes', async () => {
    const { copyFromRedis } = await import(join(folder, 'copy-from-redis.js'));
    const path = await startRedis(onTestFinished);
    const redis = new Redis(path);
    onTestFinished(() => redis.disconnect());
    await Promise.all(Array.from({ length: 1_200 }, (_, i) => redis.set(`[a]:${i}`, i, 'EX', 3_600)));
    await redis.mset('[a]:visits', 41, 'a:other', 1);

    expect(await copyFromRedis(path, subject.values, '[a]:', 'copy:')).toBe(1_201);
    expect(await subject.values.increment('copy:visits')).toBe(42);
    expect(
      await subject.sql(`SELECT count(*)::int FROM durable_values
        WHERE name = 'copy:' || value AND expires_at - now() BETWEEN '55 minutes' AND '1 hour'`),
    ).toEqual([{ count: 1_200 }]);
  });
});

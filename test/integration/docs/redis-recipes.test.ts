import { fork } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { asEsModule, fileNameOf, parseMarkdown, ROOT, withLinkedExamples } from '../../repository/docs/pages.js';
import { freePorts } from '../../support/processes/free-ports.js';
import { transpile } from '../../support/transpile.js';
import { startPostgres } from '../../system/orm/postgres.mjs';

const PAGE = join('docs', 'guides', 'redis.md');
const WAIT = { timeout: 40_000, interval: 50 };

const children = [];
let folder, postgres, databaseUrl, pool, replicas;

/** Compiles the page's files into the folder, and returns the SQL in their first lines. */
async function installRecipes() {
  const nodes = withLinkedExamples(PAGE, await parseMarkdown(readFileSync(join(ROOT, PAGE), 'utf8')));
  const files = nodes.filter(({ meta }) => fileNameOf(meta));
  for (const { meta, value } of files) {
    const name = join(folder, fileNameOf(meta));
    // On a busy machine, a minute's block could end during the test.
    writeFileSync(`${name}.ts`, asEsModule(value).replace('ttl: 60_000', 'ttl: 600_000'));
    transpile(`${name}.ts`, `${name}.js`);
  }
  copyFileSync(join(import.meta.dirname, 'redis-recipes-app.mjs'), join(folder, 'main.js'));
  return files.flatMap(({ value }) => value.match(/(?<=^\/\/ )CREATE .*/gm) ?? []).join('\n');
}

async function startReplica(port, settings) {
  const env = { DATABASE_URL: databaseUrl, GWYH_KEYS: `hex:${'5e0c91d7'.repeat(8)}`, ...settings };
  const child = fork(join(folder, 'main.js'), [`127.0.0.1:${port}`], { env, execArgv: [] });
  children.push(child);
  const exit = once(child, 'exit');
  const answer = async () => (await Promise.race([once(child, 'message'), exit]))[0] ?? {};
  const { url } = await answer();
  return {
    status: async () => (await fetch(url)).status,
    call: async (...call) => child.send(call) && (await answer()).result,
    kill: () => child.kill('SIGKILL') && exit,
  };
}

/** The replicas get new ports, and can find each other only through the table. */
async function startReplicas(count, settings = {}) {
  const started = await Promise.all((await freePorts(count)).map(port => startReplica(port, settings)));
  for (const each of started) await vi.waitUntil(async () => (await each.call('members')) >= 2, WAIT);
  return started;
}

const callAll = (...call) => Promise.all(replicas.map(each => each.call(...call)));

async function runsOf(kind) {
  const { rows } = await pool.query('SELECT value FROM runs WHERE kind = $1 ORDER BY value', [kind]);
  return rows.map(({ value }) => value);
}

async function expectTicksOnce() {
  const before = (await runsOf('tick')).length;
  await expect.poll(async () => (await runsOf('tick')).length, WAIT).toBeGreaterThan(before);
  const ticks = await runsOf('tick');
  expect(ticks).toEqual([...new Set(ticks)]);
}

beforeAll(async () => {
  // Inside the package, "nestjs-gwyh" resolves to the build, as it does for users.
  folder = mkdtempSync(join(ROOT, 'dist/redis-recipes-'));
  postgres = await startPostgres();
  databaseUrl = `postgres://postgres@/postgres?host=${postgres.host}`;
  pool = new Pool({ connectionString: databaseUrl });
  await pool.query(`${await installRecipes()} CREATE TABLE runs (kind text, value text);`);
  replicas = await startReplicas(3, { MAILER_HANGS: 'true' });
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

  it('accept a code once, and neither after five wrong attempts nor after it has expired', async () => {
    const code = await replicas[0].call('issue', 'ann');
    expect((await callAll('redeem', 'ann', code)).toSorted()).toEqual([false, false, true]);

    const guessed = await replicas[1].call('issue', 'ann');
    for (let i = 0; i < 5; i++) expect(await replicas[i % 3].call('redeem', 'ann', 'wrong')).toBe(false);
    expect(await replicas[0].call('redeem', 'ann', guessed)).toBe(false);

    const expired = await replicas[2].call('issue', 'ann');
    await pool.query('UPDATE one_time_codes SET expires_at = now()');
    expect(await replicas[0].call('redeem', 'ann', expired)).toBe(false);
  });

  it('run each cron tick once', expectTicksOnce);
});

describe('after a kill, the replacement', () => {
  beforeAll(async () => {
    await replicas[0].kill();
    [replicas[0]] = await startReplicas(1, { MAILER_HANGS: 'true' });
  });

  // Counting alone, it would admit all these attempts.
  it('learns the block', async () => {
    await expect.poll(() => replicas[0].status(), { timeout: 4_500, interval: 500 }).toBe(429);
  });
  it('refuses the token', async () => expect(await replicas[0].call('isRevoked', 'stolen')).toBe(true));
  it('runs no tick twice', expectTicksOnce);
});

describe('after a kill of all, the new replicas', () => {
  let used, unused;

  beforeAll(async () => {
    [used, unused] = [await replicas[0].call('issue', 'bob'), await replicas[1].call('issue', 'eve')];
    await replicas[2].call('redeem', 'bob', used);
    for (const to of 'abcde') await replicas[0].call('mail', to);
    await vi.waitUntil(async () => (await runsOf('started')).length > 0, WAIT);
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

  it('finish the waiting jobs, and those of the killed workers', async () => {
    // Skips the minute in which pg-boss would notice the missing heartbeats.
    await pool.query(`
      UPDATE pgboss.job SET heartbeat_on = now() - interval '1 minute' WHERE data->>'to' IN (SELECT value FROM runs WHERE kind = 'started');
      UPDATE pgboss.queue SET monitor_claim_on = now() - interval '1 hour'`);
    await replicas[0].call('supervise');
    await expect.poll(() => runsOf('mail'), WAIT).toEqual([...'abcde']);
  });
});

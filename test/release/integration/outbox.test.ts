import { execFile, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect, it, onTestFinished, vi } from 'vitest';
import { asEsModule, fileNameOf, parsePages, ROOT, withLinkedExamples } from '../../repository/docs/pages.js';
import { freePorts } from '../../support/processes/free-ports.js';
import { transpile } from '../../support/transpile.js';

const run = promisify(execFile);
const NOBODY = 65_534;
const PROGRAMS = ['initdb', 'postgres', 'pg_isready'];

function makeFolder(prefix) {
  const folder = mkdtempSync(prefix);
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Returns the folder of PostgreSQL's programs. Installs them unless they are on the PATH. */
async function findPostgres(prefix) {
  const installed = process.env.PATH.split(delimiter).find(folder =>
    PROGRAMS.every(name => existsSync(join(folder, name))),
  );
  if (installed !== undefined) return installed;
  await run('micromamba', ['create', '--quiet', '--yes', '--prefix', prefix, '--channel', 'conda-forge', 'postgresql']);
  return join(prefix, 'bin');
}

/** Starts PostgreSQL, and returns the folder of its Unix socket. */
async function startPostgres() {
  const folder = makeFolder(join(tmpdir(), 'gwyh-postgres-'));
  const bin = await findPostgres(join(folder, 'programs'));
  const data = join(folder, 'data');
  // PostgreSQL refuses to run as root.
  const options = { cwd: folder, ...(process.getuid() === 0 && { uid: NOBODY, gid: NOBODY }) };
  chmodSync(folder, 0o755);
  mkdirSync(data);
  if (options.uid) chownSync(data, NOBODY, NOBODY);
  await run(join(bin, 'initdb'), ['--no-sync', '--auth=trust', '--username=postgres', data], options);
  const server = spawn(join(bin, 'postgres'), ['-D', data, '-k', data, '-h', ''], {
    ...options,
    stdio: 'ignore',
  });
  const exit = once(server, 'exit');
  onTestFinished(async () => void (server.kill('SIGTERM') && (await exit)));
  await vi.waitFor(() => run(join(bin, 'pg_isready'), ['-h', data]), { timeout: 60_000, interval: 250 });
  return data;
}

/** Writes the guide's files to the folder, and returns its SQL blocks. */
async function installRecipe(folder) {
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  await run('npm', ['install', '--no-audit', '--no-fund', 'pg@8'], { cwd: folder });
  copyFileSync(join(import.meta.dirname, 'fixtures/outbox-app.mjs'), join(folder, 'main.js'));
  const page = 'docs/guides/recipes.md';
  const blocks = withLinkedExamples(page, (await parsePages()).get(page));
  for (const { meta, value } of blocks.filter(block => fileNameOf(block.meta))) {
    writeFileSync(join(folder, 'source.ts'), asEsModule(value).replace("'nestjs-gwyh'", "'../lib/index.js'"));
    transpile(join(folder, 'source.ts'), join(folder, `${fileNameOf(meta)}.js`));
  }
  return blocks.filter(({ lang }) => lang === 'sql').map(({ value }) => value);
}

/** Creates the recipe's tables in a new database. `start` runs "orders" or "billing" on one of four addresses. */
async function setUpRecipe() {
  const folder = makeFolder(join(ROOT, 'dist/outbox-'));
  const [host, [schema, revive]] = await Promise.all([startPostgres(), installRecipe(folder)]);
  const { Pool } = createRequire(join(folder, 'main.js'))('pg');
  const db = new Pool({ host, user: 'postgres' });
  onTestFinished(() => db.end());
  await db.query(`${schema}; CREATE TABLE runs (order_id int, threw boolean)`);
  const count = async rows => Number((await db.query(`SELECT count(*) FROM ${rows}`)).rows[0].count);
  const drained = () => vi.waitUntil(async () => (await count('outbox')) === 0, { timeout: 120_000, interval: 250 });

  const addresses = (await freePorts(4)).map(port => `127.0.0.1:${port}`);
  const start = async (service, slot) => {
    const env = { ...process.env, PGHOST: host, PGUSER: 'postgres' };
    const child = fork(join(folder, 'main.js'), [service, addresses[slot], addresses.join()], { env, execArgv: [] });
    onTestFinished(() => void child.kill('SIGKILL'));
    await once(child, 'message');
    return Object.assign(child, { signal: once(child, 'exit').then(([, signal]) => signal) });
  };
  return { folder, db, revive, count, drained, start };
}

it("the guide's outbox pays each of 2,000 orders once, despite errors, crashes and a minute without workers", async () => {
  const { folder, db, revive, count, drained, start } = await setUpRecipe();
  const orders = new (await import(join(folder, 'outbox.js'))).Orders(db);
  let lastId = 0;
  const commit500 = async () => {
    for (let i = 0; i < 500; i++) await orders.create(++lastId);
  };
  const [emitter, first, second] = await Promise.all(['orders', 'billing', 'billing'].map(start));

  first.send('throw');
  await commit500();
  await vi.waitUntil(() => count('runs WHERE threw'), { timeout: 30_000 });
  first.send('none');
  await drained();

  second.send('crash');
  await commit500();
  expect(await second.signal).toBe('SIGKILL');
  await drained();

  emitter.send('crash');
  await commit500();
  expect(await emitter.signal).toBe('SIGKILL');
  await start('orders', 0);
  await drained();

  first.kill('SIGTERM');
  await first.signal;
  await commit500();
  await sleep(60_000);
  expect(await count('outbox')).toBe(500);
  await start('billing', 1);
  await drained();

  const duplicates = (await count('runs WHERE NOT threw')) - 2_000;
  console.log(`${await count('runs WHERE threw')} runs threw, and the inbox removed ${duplicates} duplicates.`);
  expect(duplicates).toBeGreaterThan(0);
  expect(await count('orders WHERE id IN (SELECT order_id FROM payments)')).toBe(2_000);
  expect(await count('payments')).toBe(2_000);

  // More rows than the relay keeps open, all before their last attempt.
  await db.query(
    `INSERT INTO outbox (pattern, data, attempts) SELECT 'order.lost', '{}', 19 FROM generate_series(1, 450)`,
  );
  await vi.waitUntil(() => count('outbox WHERE attempts = 20'), { timeout: 30_000 });
  await orders.create(++lastId);
  await vi.waitUntil(async () => (await count('payments')) === 2_001, { timeout: 30_000 });
  expect(await count('outbox WHERE is_dead')).toBe(0);
  const dead = `outbox WHERE is_dead AND last_error LIKE '%order.lost%'`;
  await vi.waitUntil(async () => (await count(dead)) === 450, { timeout: 60_000, interval: 250 });
  await db.query(`UPDATE outbox SET due_at = now(), pattern = 'order.created', data = '{"orderId": 0}'`);
  await sleep(1_000);
  expect(await count('outbox WHERE attempts = 20')).toBe(450);
  await db.query(revive);
  await drained();
  expect(await count('payments')).toBe(2_451);
});

it("the guide's outbox keeps the order of each key with two relays and throwing handlers", async () => {
  const { db, count, start } = await setUpRecipe();
  await db.query('ALTER TABLE payments ADD COLUMN position serial');
  const processes = await Promise.all(['orders', 'orders', 'billing', 'billing'].map(start));
  const [relays, workers] = [processes.slice(0, 2), processes.slice(2)];
  const activeRelays = new Set();
  for (const relay of relays) relay.on('message', () => activeRelays.add(relay));
  for (const worker of workers) worker.send('throw');

  // Key 0 begins with a dead row, and key 20 with a row that is not due. Only the second holds up its key.
  await db.query(
    `INSERT INTO outbox (key, pattern, data, is_dead, due_at)
     VALUES ('0', 'order.lost', '{}', true, now()), ('20', 'order.lost', '{}', false, now() + interval '1 day')`,
  );
  const ids = Array.from({ length: 21 * 25 }, (_, id) => id);
  const insert = `INSERT INTO outbox (key, pattern, data) VALUES ($1, 'order.created', $2)`;
  for (const orderId of ids) await db.query(insert, [orderId % 21, { orderId }]);

  async function retryUntilPaid(payments) {
    // Skips the pause after a failed attempt.
    const retry = 'UPDATE outbox SET due_at = now(), last_error = NULL WHERE last_error IS NOT NULL';
    const isPaid = () => db.query(retry).then(async () => (await count('payments')) >= payments);
    await vi.waitUntil(isPaid, { timeout: 120_000, interval: 250 });
  }
  await retryUntilPaid(20 * 25);
  const heldUp = await count(`outbox WHERE key = '20' AND attempts = 0`);
  await db.query(`DELETE FROM outbox WHERE pattern = 'order.lost' AND key = '20'`);
  await retryUntilPaid(ids.length);

  const paid = (await db.query('SELECT order_id FROM payments ORDER BY position')).rows.map(row => row.order_id);
  for (let key = 0; key < 21; key++) {
    const hasKey = id => id % 21 === key;
    expect(paid.filter(hasKey), `key ${key}`).toEqual(ids.filter(hasKey));
  }
  expect(heldUp).toBe(1 + 25);
  expect(await count('runs WHERE threw')).toBeGreaterThan(50);
  expect(activeRelays.size).toBe(2);
});

/** Returns a function that claims rows as the relay does, and one that counts the pages which that reads. */
async function loadClaim(folder, db) {
  const { OutboxRelay } = await import(join(folder, 'outbox.js'));
  const claim = async () => (await new OutboxRelay(db).claim()).map(({ data }) => data.name);
  async function measure(busyPattern) {
    const session = await db.connect();
    const explain = (sql, values) => session.query(`EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) ${sql}`, values);
    const relay = new OutboxRelay({ query: explain });
    for (let i = 0; i < 200; i++) relay.open.set(i, { pattern: busyPattern });
    await session.query('BEGIN');
    const [{ 'QUERY PLAN': plans }] = await relay.claim();
    await session.query('ROLLBACK');
    session.release();
    const { Plan: plan } = plans[0];
    return { rows: plan['Actual Rows'], pages: plan['Shared Hit Blocks'] + plan['Shared Read Blocks'] };
  }
  return { claim, measure };
}

const insertRows = (values, rows = 20_000) =>
  `INSERT INTO outbox (key, pattern, data, due_at, is_dead) SELECT ${values} FROM generate_series(1, ${rows}) i;`;

it("a poll of the guide's outbox reads few pages beside 20,000 rows that cannot be sent", async () => {
  const { folder, db, revive } = await setUpRecipe();
  const { measure } = await loadClaim(folder, db);
  const paused = "'order.created', '{}', now() + interval '1 hour', false";
  const due = "'order.created', '{}', now(), false";
  const situations = {
    'behind one key': insertRows(`'a', ${paused}`, 1) + insertRows(`'a', ${due}`),
    'behind many keys': insertRows(`i, ${paused}`, 10_000) + insertRows(`i, ${due}`, 10_000),
    'of a busy pattern': insertRows("NULL, 'order.busy', '{}', now(), false"),
    'revived behind one key':
      insertRows(`'a', ${paused}`, 1) + insertRows("'a', 'order.created', '{}', now(), true") + revive,
  };
  for (const [name, sql] of Object.entries(situations)) {
    await db.query('TRUNCATE outbox');
    // As for an idle outbox, the statistics say that the table is empty.
    await db.query('VACUUM ANALYZE outbox');
    await db.query(sql + insertRows(`'free', ${due}`, 1));
    const stale = await measure('order.busy');
    await db.query('VACUUM ANALYZE outbox');
    const fresh = await measure('order.busy');
    console.log(`Beside rows ${name}, a poll reads ${stale.pages} pages, and ${fresh.pages} after ANALYZE.`);
    expect([stale.rows, fresh.rows], `${name}`).toEqual([1, 1]);
    expect(Math.max(stale.pages, fresh.pages), `${name}`).toBeLessThan(200);
  }
});

const insertNamed = name => `INSERT INTO outbox (key, pattern, data) VALUES ('a', 'p', '{"name": "${name}"}')`;
const endings = name =>
  ['DELETE FROM outbox', 'UPDATE outbox SET is_dead = true'].map(sql => `${sql} WHERE data->>'name' = '${name}'`);

it("a row of the guide's outbox becomes due even if the earlier row of its key ends at the same time", async () => {
  const { folder, db, count } = await setUpRecipe();
  const { claim } = await loadClaim(folder, db);
  const races = endings('first').flatMap(end => [
    [[], insertNamed('last'), end],
    [[], end, insertNamed('last')],
    ...endings('second').flatMap(endSecond => [
      [['second', 'last'], endSecond, end],
      [['second', 'last'], end, endSecond],
    ]),
  ]);
  for (const [waiting, earlier, later] of races) {
    await db.query('TRUNCATE outbox');
    for (const name of ['first', ...waiting]) await db.query(insertNamed(name));
    expect([await claim(), await claim()]).toEqual([['first'], []]);
    const session = await db.connect();
    await session.query(`BEGIN; ${earlier}`);
    let hasEnded = false;
    const racing = db.query(later).then(() => (hasEnded = true));
    await vi.waitUntil(async () => hasEnded || (await count('pg_locks WHERE NOT granted')) > 0, { timeout: 10_000 });
    await session.query('COMMIT');
    session.release();
    await racing;
    expect(await claim(), `${earlier}, then ${later}`).toEqual(['last']);
  }
});

// Runs a Nest application with the packed package, a real ORM and its database. See docs/contributing.md.
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { warningsIn } from '../../support/logged-warnings.mjs';
import { createWorkspace, pack } from '../../support/package-commands.mjs';
import { installProject } from './installation.mjs';
import { startInstances } from './instances.mjs';
import { MANUAL } from './manual-scenarios.mjs';
import { startMongoDb } from './mongodb.mjs';
import { startMySql } from './mysql.mjs';
import { startPostgres } from './postgres.mjs';
import { PROJECTS } from './projects.mjs';
import { DEPLOY, MIKRO_ORM } from './scenarios.mjs';
import { checkUnitTests } from './unit-tests.mjs';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { 'opt-out': { type: 'boolean' }, tarball: { type: 'string' }, keep: { type: 'string' } },
});
const optsOut = values['opt-out'] === true;
const names = positionals.length > 0 ? positionals : ['typeorm'];
if (!names.every(name => Object.hasOwn(PROJECTS, name))) {
  console.error(`Choose from: ${Object.keys(PROJECTS).join(', ')}`);
  process.exit(2);
}

const temporary = createWorkspace('orm');

let failures = 0;
const [tarball, postgres] = await Promise.all([
  values.tarball ? resolve(values.tarball) : pack(temporary),
  startPostgres(),
]);
for (const name of names) {
  console.log(name);
  await checkProject(resolve(values.keep ?? temporary, name), PROJECTS[name]).catch(error => fail(name, error));
}
await postgres.stop();
console.log(failures === 0 ? '\nOK' : `\nFAILED: ${failures}`);
process.exit(failures === 0 ? 0 : 1);

function fail(title, error) {
  failures++;
  console.log(`  FAILED: ${title}\n${error.message.replace(/^/gm, '      ')}`);
}

async function checkProject(directory, project) {
  // An older release lacks some of the types.
  await installProject(directory, project, { tarball, noCheck: values.tarball !== undefined });
  if (project.apps === undefined) return checkUnitTests(directory);
  const require = createRequire(join(directory, 'package.json'));
  const { mongoose, mysql2 } = project.packages;
  const openDatabase = mongoose ? openMongoDb : mysql2 ? openMySql : openPostgres;
  for (const [name, scenarios] of Object.entries(project.apps)) {
    console.log(` ${name}.ts`);
    const database = await openDatabase(require);
    await checkApp(join(directory, `dist/orms/${name}.js`), scenarios, database).finally(database.close);
  }
}

async function openPostgres(require) {
  const { Client } = require('pg');
  const client = new Client({ host: postgres.host, port: 5432, user: 'postgres', database: 'postgres' });
  await client.connect();
  const sql = async text => (await client.query(text)).rows;
  await sql(readFileSync(join(import.meta.dirname, 'schema.sql'), 'utf8'));
  const env = { PGHOST: postgres.host, PGUSER: 'application', PGDATABASE: 'postgres' };
  return { env, sql, close: () => client.end() };
}

async function openMongoDb(require) {
  const { url, stop } = await startMongoDb(mkdtempSync(join(temporary, 'mongodb-')), require('mongoose').mongo);
  return { env: { DATABASE_URL: url }, close: stop };
}

async function openMySql(require) {
  const { socketPath, stop } = await startMySql(mkdtempSync(join(temporary, 'mysql-')), require('mysql2/promise'));
  return { env: { MYSQL_SOCKET: socketPath }, close: stop };
}

async function checkApp(main, scenarios, { env, sql }) {
  const instances = await startInstances(main, { ...env, OPT_OUT: optsOut });
  const [a, b] = instances;
  try {
    const context = { instances, a, b, sql };
    for (const scenario of scenarios.filter(each => !each.inTransaction)) {
      await (optsOut && scenario.needsDefaults ? checkFailure : check)(scenario, context);
    }
    const inTransaction = scenarios.filter(each => each.inTransaction);
    const ways = inTransaction.length === 0 ? [] : await a.call('bank/ways');
    if (optsOut) {
      // One way only, because the last scenario leaves the instance hanging.
      for (const scenario of inTransaction.filter(each => each.needsDefaults))
        await checkFailure(scenario, { ...context, way: ways[0] });
      return;
    }
    for (const way of ways) for (const scenario of inTransaction) await check(scenario, { ...context, way });
    if (scenarios.some(each => each.needsDefaults)) await check(DEPLOY, context);
    // The bank tries to cache entities, and those of MikroORM cannot be copied.
    // The first sale of a product gets a hit, and then invalidates it.
    const isExpected = line =>
      (scenarios === MIKRO_ORM && line.includes('reason: uncopyable')) ||
      (scenarios === MANUAL && line.includes('GWYH_CACHE_LOST_UPDATE'));
    const warnings = instances.flatMap(({ log }) => warningsIn(log)).filter(line => !isExpected(line));
    assert.deepEqual(warnings, []);
  } finally {
    await Promise.all(instances.map(each => each.stop()));
  }
}

async function check(scenario, context) {
  const title = context.way ? `${context.way}: ${scenario.title}` : scenario.title;
  try {
    await scenario.run(context);
    console.log(`  ok: ${title}`);
  } catch (error) {
    // All further scenarios would wait for the same instance.
    if (error.name === 'TimeoutError') throw new Error(`An instance hangs in "${title}".`, { cause: error });
    fail(title, error);
  }
}

async function checkFailure({ title, run }, context) {
  try {
    await run(context);
    fail(title, new Error('This passes with "transactions: []" and "commitLagMs: 0".'));
  } catch (error) {
    if (!['AssertionError', 'TimeoutError'].includes(error.name)) throw error;
    console.log(`  fails, as it must: ${title} (${error.message.split('\n')[0]})`);
  }
}

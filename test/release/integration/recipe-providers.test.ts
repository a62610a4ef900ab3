// Compiles the provider lines in the recipes' comments against the real clients, and runs the recipes on each.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { of } from 'rxjs';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { testDurableValues } from '../../integration/docs/durable-values-suite.js';
import { tablesOf } from '../../integration/docs/install-recipes.js';
import { EXAMPLES, ROOT } from '../../repository/docs/pages.js';
import { pack } from '../../support/package-commands.mjs';
import { installProject } from '../../system/orm/installation.mjs';
import { startMySql } from '../../system/orm/mysql.mjs';
import { startPostgres } from '../../system/orm/postgres.mjs';
import { PROJECTS } from '../../system/orm/projects.mjs';

const example = name => readFileSync(join(ROOT, EXAMPLES, name), 'utf8');
const providersIn = name => [...example(name).matchAll(/^\/\/ (\w+): +(\{ provide: .*)$/gm)];

const PACKAGES = {
  ...PROJECTS['typeorm-mysql'].packages,
  ...PROJECTS.drizzle.packages,
  ...PROJECTS.prisma.packages,
  '@nestjs/typeorm': undefined,
  '@types/pg': PROJECTS['kysely-and-pg'].packages['@types/pg'],
  typeorm: PROJECTS['typeorm-1'].packages.typeorm,
};

/** What each line expects to find in the application, and how that is closed. */
const CLIENTS = {
  postgres: {
    pg: `import { Pool } from 'pg';
      const pool = new Pool({ connectionString: url }), others: Provider[] = [], close = () => pool.end();`,
    TypeORM: `import { DataSource } from 'typeorm';
      const source = new DataSource({ type: 'postgres', url }), close = () => source.destroy();
      const others = [{ provide: DataSource, useFactory: () => source.initialize() }];`,
    Drizzle: `import { drizzle } from 'drizzle-orm/node-postgres';
      const db = drizzle(url), others: Provider[] = [], close = () => db.$client.end();`,
    Prisma: `import { PrismaPg } from '@prisma/adapter-pg';
      import { PrismaClient as PrismaService } from '../generated/client';
      const client = new PrismaService({ adapter: new PrismaPg({ connectionString: url }) });
      const others = [{ provide: PrismaService, useValue: client }], close = () => client.$disconnect();`,
  },
  mysql: {
    mysql2: `import { createPool } from 'mysql2/promise';
      const pool = createPool(url), others: Provider[] = [], close = () => pool.end();`,
    TypeORM: `import { DataSource } from 'typeorm';
      const source = new DataSource({ type: 'mysql', username: 'root', database: 'test', socketPath: new URL(url).searchParams.get('socketPath')! });
      const others = [{ provide: DataSource, useFactory: () => source.initialize() }], close = () => source.destroy();`,
    Drizzle: `import { drizzle } from 'drizzle-orm/mysql2';
      const db = drizzle(url), others: Provider[] = [], close = () => db.$client.promise().end();`,
  },
};
const APPS = [
  ...providersIn('database.ts').map(([, client, line]) => ({ dialect: 'postgres', client, line })),
  ...providersIn('durable-values.mysql.ts').map(([, client, line]) => ({ dialect: 'mysql', client, line })),
];

const sourceOf = ({ dialect, client, line }, url) => `
  import 'reflect-metadata';
  import { Module, type Provider } from '@nestjs/common';
  import { NestFactory } from '@nestjs/core';
  import { Database } from './database';
  import { DurableValues${dialect === 'mysql' ? ', MySqlPool' : ''} } from './durable-values';
  import { OneTimeCodes } from './one-time-codes';
  export { Orders, OutboxRelay } from './outbox';
  const url = ${JSON.stringify(url)};
  ${CLIENTS[dialect][client]}
  @Module({ providers: [...others, ${line}, DurableValues, OneTimeCodes] })
  class App {}
  export async function start() {
    const app = await NestFactory.createApplicationContext(App, { logger: ['error'], abortOnError: false });
    return {
      values: app.get(DurableValues),
      codes: app.get(OneTimeCodes),
      database: () => app.get(Database),
      stop: () => app.close().then(close),
    };
  }`;

let folder, require, postgres, mysql;
const admins = {};

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'gwyh-providers-'));
  require = createRequire(join(folder, 'package.json'));
  postgres = await startPostgres();
  const urls = {
    postgres: `postgres://postgres@localhost/postgres?host=${postgres.host}`,
    mysql: `mysql://root@localhost/test?socketPath=${join(folder, 'socket')}`,
  };
  for (const app of APPS) {
    const write = (name, text) => writeFileSync(join(folder, 'src', app.dialect, name), text);
    mkdirSync(join(folder, 'src', app.dialect), { recursive: true });
    for (const name of ['database.ts', 'one-time-codes.ts', 'outbox.ts']) write(name, example(name));
    write('durable-values.ts', example(app.dialect === 'mysql' ? 'durable-values.mysql.ts' : 'durable-values.ts'));
    write(`${app.client}.ts`, sourceOf(app, urls[app.dialect]));
  }
  const apps = Object.fromEntries(APPS.map(({ dialect, client }) => [`../${dialect}/${client}`, []]));
  await installProject(folder, { packages: PACKAGES, apps }, { tarball: await pack(folder) });
  mysql = await startMySql(folder, require('mysql2/promise'));

  admins.postgres = new (require('pg').Pool)({ connectionString: urls.postgres });
  admins.mysql = require('mysql2/promise').createPool(urls.mysql);
  await admins.postgres.query([...tablesOf(example('durable-values.ts')), example('outbox.sql')].join('\n'));
  await admins.mysql.query(tablesOf(example('durable-values.mysql.ts'))[0]);
}, 600_000);

afterAll(async () => {
  await Promise.all(Object.values(admins).map(pool => pool.end()));
  await Promise.all([postgres?.stop(), mysql?.stop()]);
  rmSync(folder, { recursive: true, force: true });
});

it('the recipes have a line for each client', () => {
  expect(APPS.map(({ client }) => client)).toEqual(Object.values(CLIENTS).flatMap(Object.keys));
});

describe.each(APPS)('the recipes on $dialect with $client', ({ dialect, client }) => {
  const subject = {};
  beforeAll(async () => {
    const application = require(`./dist/${dialect}/${client}.js`);
    Object.assign(subject, application, await application.start());
    subject.sql = text => admins[dialect].query(text).then(result => result.rows ?? result[0]);
    return subject.stop;
  });

  testDurableValues(subject);

  if (dialect !== 'postgres') return;

  it('relay an order from the outbox', async () => {
    const emitted = [];
    const billing = { emit: (pattern, record) => of(emitted.push([pattern, record.data.orderId])) };
    const relay = new subject.OutboxRelay(subject.database(), { forService: () => billing });
    onTestFinished(() => relay.onModuleDestroy());
    await subject.sql('DELETE FROM orders');
    await new subject.Orders(subject.database()).create(7);
    relay.onApplicationBootstrap();
    await expect.poll(() => subject.sql('SELECT id FROM outbox'), { timeout: 9_000 }).toEqual([]);
    expect(emitted).toEqual([['order.created', 7]]);
  });
});

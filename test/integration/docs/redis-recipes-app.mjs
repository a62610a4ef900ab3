// One replica of an application with all recipes of "Replacing Redis". It runs beside their compiled files.
import 'reflect-metadata';
import { Controller, Get } from '@nestjs/common';
import { APP_GUARD, NestFactory } from '@nestjs/core';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { ThrottlerGuard } from '@nestjs/throttler';
import { GwyhModule, GwyhNode } from 'nestjs-gwyh';
import { GwyhCacheModule } from 'nestjs-gwyh/cache';
import { Pool } from 'pg';
import { CronTicks } from './cron-ticks.js';
import { Database } from './database.js';
import { Mailer, MailQueue } from './mail-queue.js';
import { OneTimeCodes } from './one-time-codes.js';
import { RevokedTokens } from './revoked-tokens.js';
import { tablePeers } from './table-peers.js';
import { throttling } from './throttling.js';

const [bind] = process.argv.slice(2);
const pool = new Pool({ connectionString: process.env.DATABASE_URL });
const record = (kind, value) => pool.query('INSERT INTO runs VALUES ($1, $2)', [kind, value]);

class Shop {
  list() {}
  async tick() {
    const second = Math.floor(Date.now() / 1_000);
    if (await app.get(CronTicks).claim('second', 1_000)) await record('tick', second);
  }
}
Reflect.decorate([Controller()], Shop);
Reflect.decorate([Get()], Shop.prototype, 'list', Object.getOwnPropertyDescriptor(Shop.prototype, 'list'));
Reflect.decorate(
  [Cron('* * * * * *')],
  Shop.prototype,
  'tick',
  Object.getOwnPropertyDescriptor(Shop.prototype, 'tick'),
);

const mailer = {
  async send({ to }) {
    if (process.env.MAILER_HANGS) await record('started', to).then(() => new Promise(() => {}));
    await record('mail', to);
  },
};

const app = await NestFactory.create(
  {
    module: class App {},
    imports: [
      GwyhModule.forRoot({ bind, peers: tablePeers(pool, bind) }),
      GwyhCacheModule.forRoot(),
      ScheduleModule.forRoot(),
      throttling,
    ],
    controllers: [Shop],
    providers: [
      CronTicks,
      MailQueue,
      OneTimeCodes,
      RevokedTokens,
      { provide: APP_GUARD, useClass: ThrottlerGuard },
      { provide: Database, useValue: pool },
      { provide: Mailer, useValue: mailer },
    ],
  },
  { logger: ['error'] },
);
await app.enableShutdownHooks().listen(0, '127.0.0.1');

const calls = {
  members: () => app.get(GwyhNode).members().length,
  isRevoked: id => app.get(RevokedTokens).has(id),
  revoke: id => app.get(RevokedTokens).add(id, new Date(Date.now() + 3_600_000)),
  issue: subject => app.get(OneTimeCodes).issue(subject),
  redeem: (subject, code) => app.get(OneTimeCodes).redeem(subject, code),
  mail: to => app.get(MailQueue).add({ to }),
  // pg-boss does this once a minute.
  supervise: () => app.get(MailQueue).boss.supervise(),
};
process.on('message', async ([name, ...args]) => process.send({ result: await calls[name](...args) }));
process.on('disconnect', () => process.exit());
process.send({ url: await app.getUrl() });

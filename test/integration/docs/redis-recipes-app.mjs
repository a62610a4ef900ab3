// One replica of an application with the recipes of "Replacing Redis". It runs beside their compiled files.
import 'reflect-metadata';
import { Controller, Get } from '@nestjs/common';
import { APP_GUARD, NestFactory } from '@nestjs/core';
import { ScheduleModule } from '@nestjs/schedule';
import { ThrottlerGuard } from '@nestjs/throttler';
import { GwyhModule, GwyhNode } from 'nestjs-gwyh';
import { GwyhCacheModule } from 'nestjs-gwyh/cache';
import { Pool } from 'pg';
import { Database } from './database.js';
import { DurableValues } from './durable-values.js';
import { OneTimeCodes } from './one-time-codes.js';
import { Reports } from './reports.js';
import { RevokedTokens } from './revoked-tokens.js';
import { tablePeers } from './table-peers.js';
import { throttling } from './throttling.js';

const [bind] = process.argv.slice(2);
const pool = new Pool({ connectionString: process.env.DATABASE_URL });
// The cron recipe logs each run.
console.log = () => void pool.query('INSERT INTO runs VALUES ($1)', [Math.floor(Date.now() / 2_000)]);

class Shop {
  list() {}
}
Reflect.decorate([Controller()], Shop);
Reflect.decorate([Get()], Shop.prototype, 'list', Object.getOwnPropertyDescriptor(Shop.prototype, 'list'));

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
      DurableValues,
      OneTimeCodes,
      Reports,
      RevokedTokens,
      { provide: APP_GUARD, useClass: ThrottlerGuard },
      { provide: Database, useValue: pool },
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
};
process.on('message', async ([name, ...args]) => process.send({ result: await calls[name](...args) }));
process.on('disconnect', () => process.exit());
process.send({ url: await app.getUrl() });

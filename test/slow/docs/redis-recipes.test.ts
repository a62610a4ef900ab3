// The recipes' behaviour over days and deploys, in virtual time. Their SQL runs in the integration tests.
import 'reflect-metadata';
import { createRequire } from 'node:module';
import { promisify } from 'node:util';
import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { Logger } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ScheduleModule } from '@nestjs/schedule';
import { MemoryStore } from 'express-session';
import { Keyv } from 'keyv';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { GwyhCache, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GwyhNode } from '../../../lib/index.js';
import { createAppCluster, separate, settle, startApp } from '../../simulation/delivery/applications.js';
import { moduleOf } from '../../unit/nest/applications.js';
import { importExamples } from './import-examples.js';

const PAGE = 'docs/guides/redis.md';
const DAY = 86_400_000;

const { CACHE_MIRROR, mirrorCache, mirrorSessions, RevokedTokens, tablePeers } = await importExamples(PAGE);

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

it.each([
  ['0 0 * * *', '2027-03-20T12:00Z', 230 * DAY, 230],
  ['30 1 * * *', '2027-10-25T12:00Z', 10 * DAY, 10],
  ['0 0 1 * *', '2027-01-15T12:00Z', 730 * DAY, 24],
  ['*/10 * * * * *', '2027-01-15T12:00:05Z', 600_000, 60],
])('two replicas run each tick of "%s" in London once, from %s', async (schedule, start, ms, ticks) => {
  const { Reports } = await importExamples(PAGE, text => text.replace('0 0 * * *', schedule));
  const [DurableValues] = Reflect.getMetadata('design:paramtypes', Reports);
  const expiries = new Map();
  const values = {
    setIfAbsent: async (key, _, ttlMs) => !(expiries.get(key) > Date.now()) && !!expiries.set(key, Date.now() + ttlMs),
  };
  const log = vi.spyOn(console, 'log').mockImplementation(() => {});
  vi.useFakeTimers({ now: new Date(start), toFake: ['Date', 'setTimeout', 'clearTimeout'] });
  const apps = [];
  for (let i = 0; i < 2; i++) {
    const providers = [Reports, { provide: DurableValues, useValue: values }];
    const module = moduleOf({ imports: [ScheduleModule.forRoot()], providers });
    apps.push(await NestFactory.createApplicationContext(module, { logger: false }));
  }

  await vi.advanceTimersByTimeAsync(ms);
  await Promise.all(apps.map(app => app.close()));
  expect(log).toHaveBeenCalledTimes(ticks);
});

it('a tick that is due while the scheduler starts runs too', async () => {
  const { Reports } = await importExamples(PAGE);
  const [DurableValues] = Reflect.getMetadata('design:paramtypes', Reports);
  const log = vi.spyOn(console, 'log').mockImplementation(() => {});
  vi.spyOn(console, 'warn').mockImplementation(() => {});
  const { CronTime } = createRequire(import.meta.resolve('@nestjs/schedule'))('cron');
  vi.spyOn(CronTime.prototype, 'getTimeout').mockReturnValueOnce(-10);
  const providers = [Reports, { provide: DurableValues, useValue: { setIfAbsent: async () => true } }];
  const module = moduleOf({ imports: [ScheduleModule.forRoot()], providers });

  const app = await NestFactory.createApplicationContext(module, { logger: false });
  await app.close();
  expect(log).toHaveBeenCalledOnce();
});

it('a logout takes at most a second while a replica is cut off, and holds there once it is back', async () => {
  const warn = vi.spyOn(Logger, 'warn').mockImplementation(() => {});
  const cluster = createAppCluster();
  const rows = new Map();
  const values = { get: async key => rows.get(key) ?? null, set: async (key, value) => void rows.set(key, value) };
  const tokens = (await cluster.add(3)).map(node => new RevokedTokens(values, new GwyhCache(node)));
  const check = () => settle(cluster, Promise.all(tokens.map(each => each.has('stolen'))));
  await cluster.pass(20_000);
  expect(await check()).toEqual([false, false, false]);

  separate(cluster, cluster.instances[2]);
  const startedAt = cluster.network.now();
  await settle(cluster, tokens[0].add('stolen', new Date(Date.now() + DAY)));
  expect(cluster.network.now() - startedAt).toBeLessThan(1_100);
  expect(await check()).toEqual([true, true, false]);
  expect(warn).toHaveBeenCalledOnce();

  separate(cluster, cluster.instances[2], false);
  await cluster.pass(5_000);
  expect(await check()).toEqual([true, true, true]);
});

function createTable({ network }) {
  const rows = new Map();
  async function query(sql, [own] = []) {
    if (sql.startsWith('INSERT')) rows.set(own, network.now());
    if (sql.startsWith('DELETE') && own !== undefined) rows.delete(own);
    return { rows: [...rows.keys()].map(address => ({ address })) };
  }
  return { rows, query };
}

describe('tablePeers', () => {
  it('draws no warning in a rolling deploy', async () => {
    const cluster = createAppCluster();
    const table = createTable(cluster);
    const warnings = [];
    const logger = { log() {}, warn: line => warnings.push(line), error: line => warnings.push(line) };
    const running = [];
    for (let i = 1; i <= 6; i++) {
      const bind = `10.7.0.${i}:6969`;
      running.push(await startApp(cluster, 'shop', [], { bind, peers: tablePeers(table, bind), logger }));
      await cluster.pass(4_000);
      if (running.length > 3) await settle(cluster, running.shift().app.close());
    }
    await cluster.network.run(240_000);

    expect(warnings).toEqual([]);
    expect([...table.rows.keys()]).toEqual([4, 5, 6].map(i => `10.7.0.${i}:6969`));
  });

  it('leaves no row if a lookup overlaps or follows the shutdown', async () => {
    const table = createTable(createAppCluster());
    const slow = {
      query: async (sql, values) => {
        if (sql.startsWith('INSERT')) await new Promise(setImmediate);
        return table.query(sql, values);
      },
    };
    const peers = tablePeers(slow, '10.7.0.1:6969');
    await Promise.all([peers(), peers.onModuleDestroy()]);
    expect(await peers()).toEqual([]);
  });
});

/** Step 1 reads from Redis, for which a Keyv in memory stands in, and step 3 from the shared store. */
async function startBothVersions() {
  const cluster = createAppCluster();
  const redis = new Keyv();
  const start = async (createStore, createMirror) => {
    const useFactory = node => ({ stores: [createStore(node)], ttl: 60_000 });
    const imports = [CacheModule.registerAsync({ inject: [GwyhNode], useFactory })];
    const providers = [mirrorCache(createMirror, 60_000)];
    const { app } = await settle(cluster, startApp(cluster, 'shop', [], { imports, providers }));
    return { cache: app.get(CACHE_MANAGER), mirror: app.get(CACHE_MIRROR) };
  };
  const before = await start(
    () => redis,
    node => new Keyv(new GwyhKeyvStore(node)),
  );
  const after = await start(
    node => new GwyhKeyvStore(node),
    () => redis,
  );
  await cluster.pass(10_000);
  return { redis, before, after, run: promise => settle(cluster, promise) };
}

const call = (store, method, ...args) => promisify(store[method]).call(store, 'id', ...args);

describe('in the switch', () => {
  it.each([
    ['before', 'after'],
    ['after', 'before'],
  ])('the writes of the version %s reach the version %s', async (writer, reader) => {
    const { run, [writer]: from, [reader]: to } = await startBothVersions();
    const read = () => run(to.cache.mget(['a', 'b', 'c', 'd']));
    await run(from.cache.set('a', 1));
    await run(from.cache.mset(['b', 'c', 'd'].map(key => ({ key, value: key }))));
    expect(await read()).toEqual([1, 'b', 'c', 'd']);

    await run(from.cache.del('a'));
    await run(from.cache.mdel(['b', 'c']));
    expect(await read()).toEqual([undefined, undefined, undefined, 'd']);

    await run(from.cache.clear());
    expect(await run(to.cache.get('d'))).toBeUndefined();
  });

  it('a key that only Redis has lost is not read from the mirror', async () => {
    const { redis, before, run } = await startBothVersions();
    await run(before.cache.set('price', 4));
    await redis.delete('price');
    expect(await run(before.cache.get('price'))).toBeUndefined();
  });

  it('a login and a logout reach both session stores', async () => {
    const stores = [new MemoryStore(), new MemoryStore()];
    const users = () => Promise.all(stores.map(async store => (await call(store, 'get'))?.user));
    mirrorSessions(...stores);

    await call(stores[0], 'set', { cookie: {}, user: 'ada' });
    expect(await users()).toEqual(['ada', 'ada']);
    await call(stores[0], 'destroy');
    expect(await users()).toEqual([undefined, undefined]);
  });
});

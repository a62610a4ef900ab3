import { Injectable } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { describe, expect, it } from 'vitest';
import { GwyhCache, GwyhCacheModule, GwyhInvalidates } from '../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../lib/index.js';
import { transportInternalsOf } from '../../../lib/runtime/internal.js';
import { createAppCluster, on, startApp } from '../../simulation/delivery/applications.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

@Injectable()
class Jobs {
  @GwyhInvalidates({ keys: ['list'], tags: ['products'] })
  async reprice(end) {
    await end;
  }

  @GwyhInvalidates({ keys: ['list'], tagsOf: () => ['products'] })
  async import(end) {
    await end;
  }

  @GwyhInvalidates({ keys: row => [row.key] })
  async rename(row, key, end) {
    row.key = key;
    await end;
  }
}

const NEVER = new Promise(() => {});
const KEYS = ['list', 'product', 'other'];

async function start(cacheOptions = {}) {
  const cluster = new NodeCluster();
  const { instance: writer, options } = cluster.prepare();
  const imports = [GwyhModule.forRoot(options), GwyhCacheModule.forRoot(cacheOptions)];
  const app = await Test.createTestingModule({ imports, providers: [Jobs] }).compile();
  cluster.attach(writer, app.get(GwyhNode));
  await cluster.outcome(app.init());
  let reader;
  await cluster.add(1, node => (reader = new GwyhCache(node)));
  const fill = () =>
    cluster.outcome(
      Promise.all(KEYS.map(key => reader.wrap(key, () => 1, { tags: key === 'product' ? ['products'] : [] }))),
    );
  await fill();
  return {
    cluster,
    writer,
    reader,
    fill,
    jobs: app.get(Jobs),
    cache: app.get(GwyhCache),
    stop: () => cluster.outcome(app.close()),
    held: () => KEYS.filter(key => reader.has(key)),
  };
}

describe('an instance that leaves', () => {
  it.each([
    ['a write method', ({ jobs }) => jobs.reprice(NEVER)],
    ['a transaction that has written', ({ jobs, cache }) => cache.transaction(() => jobs.reprice().then(() => NEVER))],
  ])('during %s invalidates its entries, and again a second later', async (_name, begin) => {
    const world = await start();
    const { cluster, writer, fill, stop, held } = world;
    void begin(world);
    await cluster.pass(200);
    await fill();
    await stop();
    expect(held()).toEqual(['other']);
    // The process may write until it ends.
    await cluster.pass(800);
    await fill();
    await cluster.pass(300);
    expect(held()).toEqual(['other']);
    await fill();
    await cluster.pass(60_000, 1_000);
    expect([held(), writer.warnings]).toEqual([KEYS, []]);
  });

  it('after its writes have ended invalidates nothing', async () => {
    const { cluster, writer, jobs, cache, fill, stop, held } = await start();
    await cluster.outcome(cache.transaction(() => jobs.reprice()));
    await cluster.outcome(jobs.import(Promise.reject(new Error('failed'))));
    await cluster.pass(200);
    await fill();
    await stop();
    await cluster.pass(60_000, 1_000);
    expect([held(), writer.warnings]).toEqual([KEYS, []]);
  });

  it('during a method with tagsOf clears its namespace, and no other', async () => {
    const { cluster, writer, jobs, reader, stop } = await start({ namespace: 'shop' });
    const caches = [reader.namespace('shop'), reader.namespace('mail')];
    await cluster.outcome(Promise.all(caches.map(cache => cache.wrap('row', () => 1))));
    void jobs.import(NEVER);
    await stop();
    expect([caches.map(cache => cache.has('row')), writer.warnings]).toEqual([[false, true], []]);
  });

  it('during a method that has changed its argument invalidates the old and the new key', async () => {
    const { jobs, stop, held } = await start();
    void jobs.rename({ key: 'list' }, 'other', NEVER);
    await stop();
    expect(held()).toEqual(['product']);
  });
});

describe('an instance that has announced its end', () => {
  it('leaves no stale entry if it is killed during a write method', async () => {
    const { cluster, writer, jobs, fill, held } = await start();
    void jobs.reprice(NEVER);
    transportInternalsOf(writer.node).shutdown.announceEnd();
    await cluster.pass(2_000);
    await fill();
    writer.crash();
    await cluster.pass(60_000, 1_000);
    expect(held()).not.toContain('product');
  });

  it('leaves no stale entry if it is killed while it waits for dead letters', async () => {
    const cluster = createAppCluster();
    const imports = [GwyhCacheModule.forRoot()];
    const send = on('receipt', { queue: 'mail', attempts: 2 }, () => cluster.sleep(60_000));
    const mail = await startApp(cluster, 'mail', [send], { hasDeadLetters: false, imports });
    const shop = await startApp(cluster, 'shop', [], { imports, providers: [Jobs] });
    await cluster.pass(6_000);
    shop.client.emit('receipt', 1);
    void shop.app.get(Jobs).reprice(NEVER);
    await cluster.pass(1_000);
    void shop.app.close();
    await cluster.pass(7_000);
    const cache = mail.app.get(GwyhCache);
    await cluster.outcome(cache.wrap('list', () => 1));
    expect(shop.node.isClosed).toBe(false);
    shop.crash();
    await cluster.pass(60_000, 1_000);
    expect(cache.has('list')).toBe(false);
  });

  it('clears the cache at once during a method with tagsOf, because a kill may follow', async () => {
    const { cluster, writer, jobs, held } = await start();
    void jobs.import(NEVER);
    transportInternalsOf(writer.node).shutdown.announceEnd();
    await cluster.pass(200);
    expect(held()).toEqual([]);
  });
});

it.each([
  [9_999, ['other']],
  [10_000, KEYS],
])('a write beside %i later ones that never end leaves the entries %j at a stop', async (count, kept) => {
  const { cache, jobs, stop, held } = await start();
  void jobs.reprice(NEVER);
  for (let i = 0; i < count; i++) void cache.transaction(() => NEVER);
  await stop();
  expect(held()).toEqual(kept);
});

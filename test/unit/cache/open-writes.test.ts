import { Injectable } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { describe, expect, it } from 'vitest';
import { GwyhCache, GwyhCacheModule, GwyhInvalidates } from '../../../lib/cache/index.js';
import { GwyhInspector, GwyhModule, GwyhNode } from '../../../lib/index.js';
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
}

const NEVER = new Promise(() => {});
const KEYS = ['list', 'product', 'other'];

async function start({ hasReader = true } = {}) {
  const cluster = new NodeCluster();
  const { instance: writer, options } = cluster.prepare();
  const imports = [GwyhModule.forRoot(options), GwyhCacheModule.forRoot()];
  const app = await Test.createTestingModule({ imports, providers: [Jobs] }).compile();
  cluster.attach(writer, app.get(GwyhNode));
  await cluster.outcome(app.init());
  let reader;
  await cluster.add(hasReader ? 1 : 0, node => (reader = new GwyhCache(node)));
  const fill = () =>
    cluster.outcome(
      Promise.all(KEYS.map(key => reader.wrap(key, () => 1, { tags: key === 'product' ? ['products'] : [] }))),
    );
  if (hasReader) await fill();
  return {
    cluster,
    writer,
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

  it('names a method with tagsOf once, and clears nothing', async () => {
    const { cluster, writer, jobs, stop, held } = await start();
    for (let i = 0; i < 2; i++) void jobs.import(NEVER);
    await stop();
    await cluster.pass(60_000, 1_000);
    expect(held()).toEqual(['product', 'other']);
    expect(writer.warnings).toEqual([expect.stringMatching(/Jobs\.import .*GWYH_CACHE_WRITE_UNFINISHED/)]);
  });

  it('does not warn if it is alone', async () => {
    const { writer, jobs, stop } = await start({ hasReader: false });
    void jobs.import(NEVER);
    await stop();
    expect(writer.warnings).toEqual([]);
  });
});

const within = (cache, path) => path.reduce((parent, name) => parent.namespace(name), cache);

describe('an instance that leaves during a large transaction', () => {
  const ROWS = 6_000;
  const PLACES = {
    users: ['users'],
    orders: ['orders'],
    products: ['products'],
    prices: ['products', 'prices'],
    root: [],
  };

  it.each([
    ['clears the namespace that it has written most', () => ['products'], ['orders', 'root']],
    ['clears the outermost namespace', () => ['products', 'prices'], ['orders', 'root']],
    ['clears the cache if the keys have no namespace', () => [], []],
    ['clears the cache if each key has a namespace of its own', row => [`tenant-${row}`], []],
  ])('%s, with a few invalidations', async (_name, pathOfRow, kept) => {
    const cluster = new NodeCluster();
    const caches = [];
    await cluster.add(2, node => caches.push(new GwyhCache(node)));
    const [writer, reader] = caches;
    const written = [
      writer.namespace('users'),
      ...Array.from({ length: ROWS }, (_, row) => within(writer, pathOfRow(row))),
    ];
    void writer.transaction(() => Promise.all([...written.map((cache, row) => cache.invalidate(`${row}`)), NEVER]));
    await cluster.pass(3_000);
    await cluster.outcome(Promise.all(Object.values(PLACES).map(path => within(reader, path).wrap('0', () => 'old'))));
    const [, node] = cluster.nodes;
    const countReceived = async () =>
      (await cluster.outcome(new GwyhInspector(node).status(node.id))).caches[0].invalidationsReceived;
    const before = await countReceived();

    await cluster.outcome(cluster.nodes[0].close());
    expect(Object.keys(PLACES).filter(name => within(reader, PLACES[name]).has('0'))).toEqual(kept);
    expect((await countReceived()) - before).toBeLessThanOrEqual(2);
  });
});

describe('an instance that has announced its end', () => {
  it('leaves no stale entry if it is killed during a write method', async () => {
    const { cluster, writer, jobs, fill, held } = await start();
    void jobs.reprice(NEVER);
    transportInternalsOf(writer.node).announceEnd();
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

  it('names a method with tagsOf at once, because a kill may follow', async () => {
    const { writer, jobs, stop } = await start();
    void jobs.import(NEVER);
    transportInternalsOf(writer.node).announceEnd();
    const warnings = [expect.stringMatching(/Jobs\.import.*GWYH_CACHE_WRITE_UNFINISHED/)];
    expect(writer.warnings).toEqual(warnings);
    await stop();
    expect(writer.warnings).toEqual(warnings);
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

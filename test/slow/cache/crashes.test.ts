import { describe, expect, it } from 'vitest';
import { GwyhCache, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { cacheInternalsOf, transportInternalsOf } from '../../../lib/runtime/internal.js';
import { readThrough as loadInto } from '../../support/nodes/cache-cluster.js';
import { DNS_NAME, NodeCluster } from '../../support/nodes/node-cluster.js';

const ROWS = Array.from({ length: 100 }, (_, i) => `row:${i}`);

/** Two readers and a writer, which DNS lists. */
async function start(options = {}, writerService = 'shop') {
  const cluster = new NodeCluster();
  const lines = [];
  async function add(service = 'shop') {
    const logger = { log: line => lines.push(line), warn() {}, error() {} };
    const instance = await cluster.start({ service, logger, peers: [DNS_NAME] });
    return Object.assign(instance, { cache: new GwyhCache(instance.node, { ttlMs: Infinity, ...options }) });
  }
  const [reader, other, writer] = [await add(), await add(), await add(writerService)];
  await cluster.converge();
  const pass = ms => cluster.pass(ms, 1_000);
  const read = (value, cache = reader.cache, own = {}) =>
    cluster.outcome(Promise.all(ROWS.map(key => cache.wrap(key, () => value, own))));
  /** How many rows still have their old value. The others get the new one. */
  const countOld = async (...where) => (await read('new', ...where)).filter(value => value === 'old').length;
  return { cluster, lines, add, reader, other, writer, pass, read, countOld };
}

describe('after a replica has crashed', () => {
  it('older entries expire evenly within 30 s, without a flush or `missed`', async () => {
    const { cluster, lines, reader, writer, pass, read, countOld } = await start();
    await read('old');
    await pass(30_000);
    const { flushes } = reader.cache.stats();
    writer.crash();
    await pass(10_000);
    const counts = [await countOld()];
    for (let i = 0; i < 8; i++) counts.push(await pass(5_000).then(() => countOld()));
    expect([counts[0], counts.at(-1)]).toEqual([100, 0]);
    expect(Math.max(...counts.slice(1).map((count, i) => counts[i] - count))).toBeLessThan(25);
    expect(reader.cache.stats()).toMatchObject({ flushes, crashExpiries: expect.toSatisfy(n => n >= 100 && n < 150) });
    expect(cluster.missed).toEqual([]);
    // One line from each survivor.
    const line = expect.stringMatching(`"crashTtlMs".*"shop" on .*${writer.host}.*close\\(\\).*"staleMs"`);
    expect(lines.filter(each => each.includes('crashTtlMs'))).toEqual([line, line]);
  });

  it.each([
    ['5s', 22_000, 0],
    [Infinity, 60_000, 100],
  ])('a crashTtlMs of %s applies to the cache and the store', async (crashTtlMs, ms, old) => {
    const { cluster, reader, writer, pass, read, countOld } = await start({ crashTtlMs });
    const keyv = new GwyhKeyvStore(reader.node, { crashTtlMs });
    await read('old');
    await cluster.outcome(Promise.all(ROWS.map(key => loadInto(keyv, key, () => 'old'))));
    writer.crash();
    await pass(ms);
    expect(await countOld()).toBe(old);
    expect((await keyv.getMany(ROWS)).filter(Boolean)).toHaveLength(old);
  });

  it('an expired entry is served and refreshed for staleMs', async () => {
    const { reader, writer, pass, read, countOld } = await start({ staleMs: '1m' });
    await read('old');
    await reader.cache.wrap('unread', () => 'old');
    writer.crash();
    await pass(50_000);
    expect([await countOld(), await countOld()]).toEqual([100, 0]);
    expect(reader.cache.stats()).toMatchObject({ staleHits: 100, crashExpiries: 100 });
    await pass(60_000);
    expect(await reader.cache.wrap('unread', () => 'new')).toBe('new');
  });

  it('a loader does not build on an entry that is about to expire', async () => {
    const { reader, writer, pass, read } = await start();
    await read('old');
    await pass(30_000);
    writer.crash();
    await pass(18_000);
    const page = () => Promise.all(ROWS.map(key => reader.cache.wrap(key, () => 'new')));
    expect(await reader.cache.wrap('page', page)).not.toContain('old');
  });

  it('a loader gets such an entry if its load fails within staleMs', async () => {
    const { reader, writer, pass, read } = await start({ staleMs: '1h' });
    await read('old');
    writer.crash();
    await pass(50_000);
    const page = () => reader.cache.wrap(ROWS[0], () => Promise.reject(new Error('The database is down.')));
    expect(await reader.cache.wrap('page', page)).toBe('old');
  });

  it('`distribute` fetches no entry that is about to expire', async () => {
    const { other, writer, pass, read, countOld } = await start({ distribute: true });
    await pass(5_000);
    await read('old', other.cache);
    await pass(30_000);
    writer.crash();
    await pass(18_000);
    expect(await countOld()).toBe(0);
  });
});

it("after a crash, a cache that is filled from another instance's cache drops an old value that it has loaded again", async () => {
  const { reader, other, writer, pass, read } = await start();
  const readThrough = () =>
    Promise.all(ROWS.map(key => reader.cache.wrap(key, () => other.cache.wrap(key, () => 'new'))));
  await read('old', other.cache);
  await readThrough();
  await pass(30_000);
  writer.crash();
  for (let i = 0; i < 55; i++) await pass(2_000).then(readThrough);
  expect(await readThrough()).not.toContain('old');
});

it('a load that takes longer than crashTtlMs, and what is built on it, is cached for that long after a crash', async () => {
  const { cluster, reader, writer, pass } = await start();
  const keyv = new GwyhKeyvStore(reader.node, { maxLoadMs: '1m' });
  await cluster.outcome(keyv.has('report'));
  const load = () => cluster.sleep(40_000).then(() => 'old');
  const read = () => cluster.outcome(Promise.all([reader.cache.wrap('report', () => 'new'), keyv.get('report')]));
  void reader.cache.wrap('report', load);
  void loadInto(keyv, 'report', load);
  await pass(1_000);
  writer.crash();
  await pass(34_000);
  // A further miss must not overtake the running fill.
  void keyv.get('report');
  await pass(10_000);
  const readPage = text =>
    cluster.outcome(reader.cache.wrap('page', () => reader.cache.wrap('report', load).then(() => text)));
  await readPage('old');
  await pass(24_000);
  expect([...(await read()), await readPage('new')]).toEqual(['old', 'old', 'old']);
  await pass(2_000);
  expect(await read()).toEqual(['new', undefined]);
});

async function startPages(innerOptions, writerService) {
  const { cluster, reader, writer, pass } = await start({}, writerService);
  const inner = new GwyhCache(reader.node, { ttlMs: Infinity, ...innerOptions });
  const readPage = (key, rate) => cluster.outcome(reader.cache.wrap(key, () => inner.wrap('rate', () => rate)));
  void writer.cache.invalidate('x');
  await readPage('page', 'old');
  return { pages: reader.cache, writer, pass, readPage };
}

describe('pages that read a second cache after a crash', () => {
  it.each([
    ['follows no crash', { crashTtlMs: Infinity }, 'shop'],
    ['has a longer crashTtlMs', { crashTtlMs: '1h' }, 'shop'],
    ['has a namespace in which the writer never wrote', { namespace: 'rates' }, 'admin'],
  ])('are cached if that cache %s', async (_, innerOptions, writerService) => {
    const { pages, writer, pass, readPage } = await startPages(innerOptions, writerService);
    await pass(1_000);
    writer.crash();
    await pass(50_000);
    for (let i = 0; i < 10; i++) expect(await readPage('page', 'new')).toBe('old');
    expect(pages.stats().loads).toBe(2);
  });

  it('expire with a value that is in doubt', async () => {
    const { writer, pass, readPage } = await startPages({});
    writer.crash();
    await pass(25_000);
    expect(await readPage('later page', 'new')).toBe('old');
    await pass(25_000);
    expect(await readPage('later page', 'new')).toBe('new');
  });
});

it('a cache logs the expiry after a crash once in 30 s', async () => {
  const { cluster, lines, add, other, writer, pass } = await start();
  const [second, third] = [await add(), await add()];
  for (const { cache } of [other, second, third]) cache.close();
  await cluster.converge();
  const countLines = () => lines.filter(line => line.includes('crashTtlMs')).length;
  writer.crash();
  second.crash();
  await pass(35_000);
  expect(countLines()).toBe(1);
  third.crash();
  await pass(25_000);
  expect(countLines()).toBe(2);
});

it('repeated crashes expire no entry before it is as old as crashTtlMs', async () => {
  const { add, reader, pass, read } = await start();
  for (let i = 0; i < 7; i++) {
    const victim = await add();
    for (let j = 0; j < 5; j++) await pass(2_000).then(() => read('value'));
    victim.crash();
  }
  expect(reader.cache.stats().loads / ROWS.length).toSatisfy(loads => loads > 2 && loads <= 3);
});

it.each([
  ['has never invalidated', 0, undefined],
  ['has invalidated in another namespace', 100, 'mail'],
  ['has invalidated in the same namespace', 0, 'shop'],
])('the crash of another service that %s leaves %d entries', async (_, old, namespace) => {
  const { reader, writer, pass, read, countOld } = await start({}, 'mail');
  const cache = reader.cache.namespace('shop').namespace('books');
  await read('old', cache);
  if (namespace) void writer.cache.namespace(namespace).invalidate('x');
  await pass(1_000);
  writer.crash();
  await pass(50_000);
  expect(await countOld(cache)).toBe(old);
});

it.each([
  ['a graceful stop', 100, ({ writer }) => writer.close()],
  ['a kill after an announced end', 100, world => killWhileEnding(world, false)],
  ['a kill after an announced end and a write', 0, world => killWhileEnding(world, true)],
])('%s leaves %d entries', async (_, old, happen) => {
  const world = await start();
  await world.read('old');
  await happen(world);
  await world.pass(50_000);
  expect(await world.countOld()).toBe(old);
});

it.each([1_000, 2_300, 3_600, 4_900])(
  'an outage of 12 s between six replicas expires nothing, after %d ms',
  async ms => {
    const cluster = new NodeCluster(1, { defaults: () => ({ service: 'shop' }) });
    const nodes = await cluster.add(6);
    const caches = nodes.map(node => new GwyhCache(node));
    await cluster.pass(ms, 100);
    cluster.isolate(...nodes.slice(3));
    await cluster.pass(12_000, 1_000);
    cluster.network.heal();
    await cluster.pass(10_000, 1_000);
    expect(caches.map(cache => cache.stats().crashExpiries)).toEqual(nodes.map(() => undefined));
  },
);

async function killWhileEnding({ writer, pass }, writes) {
  transportInternalsOf(writer.node).shutdown.announceEnd();
  await pass(1_000);
  if (writes) void writer.cache.invalidate('x');
  await pass(1_000);
  writer.crash();
}

/** Loads the rows in the last seconds of the partition. */
async function cutOffAndReplace(options) {
  const world = await start(options);
  const { cluster, add, writer, reader, pass, read } = world;
  cluster.isolate(writer.node);
  await pass(60_000);
  await read('old');
  writer.crash();
  await add();
  expect(await cluster.until(() => !cacheInternalsOf(reader.node).connectivity.isPartitioned)).toBe(true);
  return world;
}

describe('once a cut-off writer is no longer expected back', () => {
  it('what was loaded in the meantime expires', async () => {
    const { pass, countOld } = await cutOffAndReplace({});
    await pass(30_000);
    expect(await countOld()).toBe(0);
  });

  it('what was loaded in the meantime does not outlive partitionTtlMs', async () => {
    const { pass, countOld } = await cutOffAndReplace({ partitionTtlMs: 150_000, crashTtlMs: Infinity });
    expect(await countOld()).toBe(100);
    await pass(150_000);
    expect(await countOld()).toBe(0);
  });
});

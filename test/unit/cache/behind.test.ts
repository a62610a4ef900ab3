import { describe, expect, it } from 'vitest';
import { InvalidationBus } from '../../../lib/cache/bus/invalidation-bus.js';
import { GwyhCache, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { gate, readThrough, startLoad } from '../../support/nodes/cache-cluster.js';
import { holdChannelMessages } from '../../support/nodes/late-channels.js';
import { bytes, NodeCluster } from '../../support/nodes/node-cluster.js';
import { createStoreCluster } from '../../support/nodes/store-cluster.js';

/** Its invalidation is too long to be repeated. */
const CHANGED = '€'.repeat(100);

const CACHES = {
  GwyhCache: (node, lagMs = 0) => new GwyhCache(node, { sourceLagMs: lagMs }),
  GwyhKeyvStore(node, lagMs = 0) {
    const keyv = new GwyhKeyvStore(node, { sharedStoreLagMs: lagMs });
    return {
      keyv,
      has: key => keyv.has(key),
      wrap: (key, load) => readThrough(keyv, key, load),
      invalidate: key => keyv.delete(key),
    };
  },
};

/** `overtake()` invalidates a key, and sends a request that arrives first. */
async function start(create, lagMs) {
  const cluster = new NodeCluster(1);
  const [from, to] = await cluster.add([{ service: 'admin' }, { service: 'shop' }], node =>
    node.serve('ask', request => request.end()),
  );
  const [writer, cache] = [create(from), create(to, lagMs)];
  await cluster.pass(500);
  for (const key of ['kept', CHANGED]) await cache.wrap(key, () => 'old');
  const ask = () => cluster.outcome(from.request('ask', bytes(), { member: to.id }));
  async function overtake(key = CHANGED) {
    await writer.invalidate(key);
    await ask();
    await cluster.network.run(2);
  }
  const read = (key, value = 'new') => cluster.outcome(cache.wrap(key, () => value));
  const has = key => cluster.outcome(Promise.resolve(cache.has(key)));
  const { freshness } = InvalidationBus.of(to);
  return { cluster, cache, to, freshness, overtake, read, has, late: holdChannelMessages(to) };
}

describe.each(Object.entries(CACHES))('a %s that is behind', (name, create) => {
  it('hides its entries, and serves the unchanged ones again when the gap has closed', async () => {
    const { cluster, cache, freshness, overtake, read, has, late } = await start(create);
    await overtake();
    expect([freshness.isBehind, await has('kept'), await has(CHANGED)]).toEqual([true, false, false]);
    expect(await cluster.outcome(cache.wrap('kept', () => Promise.reject('down')))).toBe('down');
    late.release();
    await cluster.pass(31_000, 31_000);
    expect([freshness.isBehind, await read('kept'), await read(CHANGED)]).toEqual([false, 'old', 'new']);
    expect(cluster.warnings).toEqual([]);
  });

  it('is not behind at all after one short key', async () => {
    const { freshness, overtake, has } = await start(create);
    await overtake('kept');
    expect([freshness.isBehind, await has('kept'), await has(CHANGED)]).toEqual([false, false, true]);
  });

  it.each([
    [90, 'old'],
    [110, 'new'],
  ])('answers a read during a gap of %i ms with the %s value', async (ms, expected) => {
    const { cluster, cache, overtake, late } = await start(create);
    await overtake();
    const reads = ['kept', CHANGED].map(key => cache.wrap(key, () => 'new'));
    await cluster.network.run(ms);
    late.release();
    expect(await Promise.all(reads)).toEqual([expected, 'new']);
  });

  it('does not hold a read for a gap that opened after it', async () => {
    const { cache, overtake, read, late } = await start(create);
    await overtake();
    const reading = cache.wrap('kept', () => 'new');
    await overtake();
    late.release(1);
    expect([await reading, await read('kept')]).toEqual(['old', 'new']);
  });

  it('answers a read while its virtual network stands still', async () => {
    const { cache, overtake } = await start(create);
    await overtake();
    expect(await cache.wrap(CHANGED, () => 'new')).toBe('new');
  });

  it.each([1, 70])('serves what it has loaded after %i gaps, until the next one', async count => {
    const { overtake, read, late } = await start(create);
    for (let i = 0; i < count; i++) await overtake();
    expect([await read(CHANGED, 2), await read(CHANGED, 3)]).toEqual([2, 2]);
    await overtake();
    expect(await read(CHANGED, 4)).toBe(4);
    late.release();
    expect(await read('kept')).toBe('old');
  });

  it('stores a load from before the gap, and hides its value', async () => {
    const { cache, overtake, read, has, late } = await start(create);
    const finish = await startLoad(cache, 'slow');
    await overtake();
    await finish('old');
    expect(await has('slow')).toBe(false);
    late.release();
    expect(await read('slow')).toBe('old');
  });

  it('does not share a load from before the gap, and caches its key meanwhile', async () => {
    const { cluster, cache, overtake, read, has } = await start(create);
    const finish = await startLoad(cache, 'slow');
    await overtake();
    await cluster.pass(100);
    expect([await read('slow'), await read('slow'), await has('slow')]).toEqual(['new', 'new', true]);
    await finish('old');
    expect(await read('slow')).toBe('new');
  });

  it('loads again when a lagging source has caught up', async () => {
    const { cluster, overtake, read } = await start(create, 500);
    await overtake();
    expect([await read(CHANGED, 'lagging'), await read(CHANGED)]).toEqual(['lagging', 'lagging']);
    await cluster.pass(500);
    expect([await read(CHANGED), await read(CHANGED, 'needless')]).toEqual(['new', 'new']);
  });

  it('flushes only the hidden entries if the gap never closes', async () => {
    const { cluster, cache, freshness, overtake, read, has, late } = await start(create);
    const finish = await startLoad(cache, 'slow');
    await overtake();
    late.discard();
    await read('later');
    await overtake();
    late.release();
    await cluster.pass(29_000, 29_000);
    expect([await has('later'), cluster.warnings]).toEqual([true, []]);
    await cluster.pass(1_000);
    await finish('old');
    expect([await has(CHANGED), await has('slow'), await has('later')]).toEqual([false, false, true]);
    expect(cluster.warnings).toEqual([
      expect.stringContaining(`${name} flushed 1 cache entry (reason: gap, count: 1)`),
    ]);
    await overtake('short');
    expect(freshness.isBehind).toBe(false);
  });

  it('is current after a flush, which is logged only if it drops entries', async () => {
    const { cluster, to, freshness, overtake, read } = await start(create);
    await overtake();
    for (let i = 0; i < 2; i++) {
      to['parts'].missed.add({ reason: 'lost' }, undefined);
      await cluster.pass(2_000);
    }
    expect([freshness.isBehind, await read(CHANGED)]).toEqual([false, 'new']);
    await cluster.pass(31_000, 31_000);
    expect(cluster.warnings.filter(line => line.includes('flushed'))).toEqual([
      expect.stringContaining(`${name} flushed 2 cache entries (reason: missed, count: 1)`),
    ]);
  });
});

it('a Keyv store lists its hidden keys, so that they can be deleted', async () => {
  const { cluster, cache, overtake } = await start(CACHES.GwyhKeyvStore);
  await overtake();
  const listed = [];
  async function list() {
    for await (const entry of cache.keyv.iterator()) listed.push(entry);
  }
  await cluster.outcome(list());
  expect(listed).toContainEqual(['kept', undefined]);
});

it('a Keyv store does not return the state that a late deletion has removed, if the key is set meanwhile', async () => {
  const cluster = createStoreCluster();
  const { network } = cluster;
  const [writer, reader] = await cluster.startReplicas(2);
  const [admin] = await cluster.startReplicas(1, { service: 'admin' });
  await writer.call(cache => cache.set('k', 'old'));
  await network.run(500);
  network.conditions = (from, to) => ({
    latencyMs: from.address !== admin.host ? 3 : to.address === reader.host ? 15 : 40,
  });
  await admin.call(cache => cache.del('k'));
  const { freshness } = InvalidationBus.of(reader.node);
  freshness.opened(admin);
  network.schedule(network.now() + 15.5, () => freshness.closed(admin));
  const large = 'new'.repeat(10_000);
  network.schedule(network.now() + 10, () => void writer.begin(cache => cache.set('k', large)));
  expect(await reader.call(cache => cache.get('k'))).toBeOneOf([undefined, large]);
});

it('staleMs does not serve a hidden value', async () => {
  const { cache, overtake, read } = await start(CACHES.GwyhCache);
  await cache.wrap('expired', () => 'old', { ttlMs: 1, staleMs: Infinity });
  await new Promise(resolve => setTimeout(resolve, 5));
  await overtake();
  expect(await read('expired')).toBe('new');
});

it('a gap hides what an older transaction has loaded, before and after its commit', async () => {
  const { cache, overtake, late } = await start(CACHES.GwyhCache);
  const [loaded, behind] = [gate(), gate()];
  const result = cache.transaction(async () => {
    await cache.wrap('row', () => 'old');
    loaded.open();
    await behind.promise;
    return cache.wrap('row', () => 'snapshot');
  });
  await loaded.promise;
  await overtake();
  behind.open();
  expect([await result, cache.has('row')]).toEqual(['snapshot', false]);
  late.release();
  expect(cache.has('row')).toBe(true);
});

import { createCache } from 'cache-manager';
import { describe, expect, it } from 'vitest';
import { GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';
import { createStoreCluster, readAll } from '../../../support/nodes/store-cluster.js';

const codesOf = warnings => warnings.map(line => /GWYH_\w+(?=]$)/.exec(line)[0]);

it('a store refuses a node without a service, and names the remedy', () => {
  const node = new GwyhNode({ network: new VirtualNetwork() });
  expect(() => new GwyhKeyvStore(node)).toThrow(/forRoot\({ service: 'shop' }\), or set GWYH_SERVICE/);
});

it('each replica reads the result of an awaited write from its own memory', async () => {
  const cluster = createStoreCluster();
  const replicas = await cluster.startReplicas(3);
  const [a, b, c] = replicas;
  const results = [];
  const read = async () => expect(await cluster.timed(async () => results.push(await readAll(replicas, 'k')))).toBe(0);
  await a.call(cache => cache.set('k', 1)).then(read);
  await b.call(cache => cache.del('k')).then(read);
  await c.call(cache => cache.mset([{ key: 'k', value: 2 }])).then(read);
  await a.call(cache => cache.clear()).then(read);
  expect(results).toEqual([1, undefined, 2, undefined].map(value => [value, value, value]));
  expect(cluster.warnings).toEqual([]);
});

it('concurrent writes leave one value everywhere, and a later one wins whatever its clock', async () => {
  const cluster = createStoreCluster();
  const replicas = [await cluster.startReplica({ skewMs: 60_000 }), await cluster.startReplica()];
  await cluster.network.until(Promise.all(replicas.map((each, i) => each.begin(cache => cache.set('k', i)))));
  expect(new Set(await readAll(replicas, 'k')).size).toBe(1);
  await replicas[1].call(cache => cache.set('k', 'last'));
  expect(await readAll(replicas, 'k')).toEqual(['last', 'last']);
});

it('calls end on a virtual network that is not running, and arrive once it runs', async () => {
  const cluster = createStoreCluster();
  const [a, b] = await cluster.startReplicas(2);
  for (let i = 0; i < 100; i++) await a.cache.set('k', i);
  await a.cache.del('other');
  expect(await (await cluster.start()).cache.get('k')).toBeUndefined();
  await cluster.network.run(100);
  expect(await readAll([a, b, cluster.running[2]], 'k')).toEqual([99, 99, 99]);
});

it('a request that follows a write which nobody awaits reads that write', async () => {
  const cluster = createStoreCluster();
  const [a, b] = await cluster.startReplicas(2);
  b.node.serve('read', async () => Buffer.from((await b.cache.get('k')).slice(0, 3)));
  await a.call(cache => cache.set('k', 'old'));
  await cluster.network.run(1_000);
  const { payload } = await a.call(cache => {
    void cache.set('k', 'new'.repeat(100_000));
    return a.node.request('read', new Uint8Array());
  });
  expect(Buffer.from(payload).toString()).toBe('new');
});

it('a key is loaded once, and a large value travels only to the replicas that read it', async () => {
  const cluster = createStoreCluster();
  const replicas = await cluster.startReplicas(4);
  let loads = 0;
  const read = (replica, size) => replica.call(cache => cache.wrap(`${size}`, () => (loads++, 'x'.repeat(size))));
  for (const size of [10, 100_000]) for (const replica of replicas.slice(0, 2)) await read(replica, size);
  expect(loads).toBe(2);
  expect(replicas.map(({ node }) => node.metrics().bytesReceived > 100_000)).toEqual([false, true, false, false]);
  const held = replicas.map(({ store }) => store.entries.shared.inspect('0:/100000') !== undefined);
  expect(held).toEqual([true, true, false, false]);
  replicas[0].crash();
  expect([(await read(replicas[2], 100_000)).length, loads]).toEqual([100_000, 3]);
});

async function load(cache, count) {
  for (let i = 0; i < count; i++) await cache.wrap(`${i}`, () => 'loaded');
}

async function startApart(options = {}) {
  const cluster = createStoreCluster(1, { latencyMs: 100 });
  const loader = await cluster.startReplica(options);
  const [other] = await cluster.startReplicas(1);
  return { cluster, loader, other };
}

describe('a load that is on its way to a distant replica', () => {
  it('delays its caller only behind a backlog', async () => {
    const { cluster, loader } = await startApart();
    expect(await cluster.timed(() => loader.call(cache => load(cache, 100)))).toBeLessThan(100);
    expect(await cluster.timed(() => loader.call(cache => load(cache, 1_000)))).toBeGreaterThan(200);
  });

  it.each([
    ['del()', cache => cache.del('0'), undefined],
    ['set()', cache => cache.set('0', 'set'), 'set'],
    ['set() after a miss', async cache => (await cache.get('0')) ?? cache.set('0', 'set'), 'set'],
  ])('loses against a %s there, whose clock is behind', async (_name, write, expected) => {
    const { cluster, loader, other } = await startApart({ skewMs: 8_000 });
    await loader.call(cache => load(cache, 1));
    await other.call(write);
    await cluster.network.run(1_000);
    expect(await readAll([loader, other], '0')).toEqual([expected, expected]);
  });

  it('is listed there', async () => {
    const { loader, other } = await startApart();
    await loader.call(cache => load(cache, 1));
    expect(await other.call(() => Array.fromAsync(other.store.iterator(), ([key]) => key))).toEqual(['0']);
  });

  it('arrives if its replica closes at once', async () => {
    const { cluster, loader, other } = await startApart();
    await loader.call(cache => load(cache, 100).then(() => loader.node.close()));
    await cluster.network.run(1_000);
    expect(await readAll([other], '99')).toEqual(['loaded']);
  });
});

async function start() {
  const cluster = createStoreCluster();
  const shops = await cluster.startReplicas(2);
  const [admin] = await cluster.startReplicas(1, { service: 'admin' });
  await shops[0].call(async cache => {
    await cache.set('state', 'shop');
    await cache.wrap('loaded', () => 'shop');
  });
  const read = async () => {
    await cluster.network.run(100);
    return [await readAll(shops, 'state'), await readAll(shops, 'loaded')].map(values => values.join());
  };
  return { cluster, shops, admin, read };
}

const list = async ({ store, call }) => (await call(() => Array.fromAsync(store.iterator()))).map(String).sort();

describe('another service', () => {
  it.each([
    ['del()', (cache, key) => cache.del(key), [',', ',']],
    ['clear()', cache => cache.clear(), [',', ',']],
    ['set()', (cache, key) => cache.set(key, 'admin'), ['shop,shop', ',']],
    ['set() of equal values', (cache, key) => cache.set(key, 'shop'), ['shop,shop', 'shop,shop']],
    ['wrap()', (cache, key) => cache.wrap(key, () => 'admin'), ['shop,shop', 'shop,shop']],
  ])('leaves after its %s', async (_name, change, expected) => {
    const { shops, admin, read } = await start();
    for (const key of ['state', 'loaded']) await admin.call(cache => change(cache, key));
    expect(await read()).toEqual(expected);
    await shops[1].call(cache => cache.wrap('loaded', () => 'shop'));
    await shops[1].call(async cache => (await cache.get('state')) ?? cache.set('state', 'shop'));
    expect(await read()).toEqual(['shop,shop', 'shop,shop']);
  });

  it('reads none of the values, but lists their keys', async () => {
    const { admin, shops } = await start();
    expect(await list(admin)).toEqual(['loaded,', 'state,']);
    expect(await list(shops[1])).toEqual(['loaded,shop', 'state,shop']);
  });

  it('takes only loaded values with it when it crashes', async () => {
    const { cluster, admin, read } = await start();
    admin.crash();
    await cluster.pass(60_000, 500);
    expect(await read()).toEqual(['shop,shop', ',']);
  });
});

describe('a full store', () => {
  it.each([{ maxEntries: 20 }, { maxBytes: 30_000 }])('with %j evicts loaded values, and keeps state', async store => {
    const cluster = createStoreCluster();
    const replicas = await cluster.startReplicas(2, { store });
    await replicas[0].call(async cache => {
      await cache.set('revoked', true);
      // Unlike wrap(), ttl() has no loader.
      if (!(await cache.ttl('cooldown'))) await cache.set('cooldown', true);
      for (let i = 0; i < 50; i++) await cache.wrap(`/page/${i}`, () => 'x'.repeat(1_000));
    });
    const reads = [];
    for (const key of ['revoked', 'cooldown', '/page/0', '/page/49']) reads.push(await readAll(replicas, key));
    expect(reads.map(values => values.filter(Boolean).length)).toEqual([2, 2, 0, 2]);
    expect(cluster.warnings).toEqual([]);
  });

  it('evicts the oldest state on each replica, and warns', async () => {
    const cluster = createStoreCluster();
    const replicas = await cluster.startReplicas(2, { store: { maxEntries: 2 } });
    for (const key of ['a', 'b', 'c']) await replicas[0].call(async cache => (await cache.get('a'), cache.set(key, 1)));
    expect([await readAll(replicas, 'a'), await readAll(replicas, 'b')].flat()).toEqual([undefined, undefined, 1, 1]);
    expect(codesOf(cluster.warnings)).toEqual(Array(2).fill('GWYH_KEYV_STATE_EVICTED'));
  });
});

it("two stores of one instance do not read each other's loads, and are told to use a namespace", async () => {
  const cluster = createStoreCluster();
  const [{ cache, node, call }] = await cluster.startReplicas(1);
  const second = createCache({ stores: [new GwyhKeyvStore(node)] });
  await call(() => cache.wrap('1', () => 'product'));
  expect(await call(() => second.wrap('1', () => 'user'))).toBe('user');
  expect(codesOf(cluster.warnings)).toEqual(['GWYH_KEYV_NAMESPACE_SHARED']);
});

it('a deleted key stays deleted through a partition, also if its next load is evicted', async () => {
  const cluster = createStoreCluster();
  const [near, far] = await cluster.startReplicas(2, { store: { maxEntries: 50 } });
  await near.call(cache => cache.set('k', 'old'));
  cluster.isolate(far.node);
  await cluster.pass(60_000);
  // It takes its invalidation with it, so only the rows tell of the deletion.
  const script = await cluster.startReplica();
  await script.call(cache => cache.del('k').then(() => script.node.close()));
  await near.call(cache => cache.wrap('k', () => 'new'));
  await near.call(cache => load(cache, 60));
  await near.call(cache => cache.wrap('k', () => 'new'));
  await cluster.pass(600_000);
  cluster.network.heal();
  await cluster.until(() => cluster.isWhole);
  await cluster.pass(2_000);
  expect(await readAll([near, far], 'k')).not.toContain('old');
});

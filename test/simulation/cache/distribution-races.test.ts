import { afterEach, expect, it, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { gate, startCaches } from '../../support/nodes/cache-cluster.js';

afterEach(() => vi.restoreAllMocks());

/** Enough for each replica to be the home of some. */
const KEYS = Array.from({ length: 16 }, (_, i) => `key ${i}`);

/** Three replicas with the caches `a`, `b` and `c`. TTLs run on the network's clock. */
async function start(options = {}) {
  const create = node => new GwyhCache(node, { logger: { warn() {} }, distribute: true, ttlMs: Infinity, ...options });
  const { deployment, network, caches } = await startCaches(3, create, { service: 'shop' });
  vi.spyOn(performance, 'now').mockImplementation(() => network.now());
  await network.run(2_000);
  /** Reads all keys, and returns the distinct values. */
  async function read(cache, loader, own = {}) {
    const values = await deployment.outcome(Promise.all(KEYS.map(key => cache.wrap(key, loader, own))));
    await network.run(20);
    return Array.isArray(values) ? [...new Set(values)] : values;
  }
  return { a: caches[0], b: caches[1], c: caches[2], nodes: deployment.nodes, network, create, read };
}

it.each([
  ['ttlMs', { ttlMs: 1_000 }],
  ['ttlOf', { ttlOf: () => 1_000 }],
])("a reader's shorter %s counts from the end of the other replica's load", async (_name, options) => {
  const { a, b, network, read } = await start();
  await read(a, () => 'old');
  await network.run(800);
  expect(await read(b, () => 'new', options)).toEqual(['old']);
  await network.run(200);
  expect(await read(b, () => 'new', options)).toEqual(['new']);
});

it.each([
  [true, 'new'],
  [false, 'old'],
])(
  'a reader with inherit: %s follows its own option if another replica has loaded without it',
  async (inherit, expected) => {
    const { a, b, read } = await start();
    let row = 'old';
    const pageOf = cache => () => cache.wrap('row', () => row);
    await read(a, pageOf(a), { inherit: false });
    await read(b, pageOf(b), { inherit });
    row = 'new';
    await b.invalidate('row');
    expect(await read(b, pageOf(b), { inherit })).toEqual([expected]);
  },
);

it.each([
  ['tags', { tags: value => [value.toFixed()] }],
  ['ttlOf', { ttlOf: value => Number(value.toFixed()) }],
])('a reader loads for itself if its %s function throws for a fetched value', async (_name, options) => {
  const { a, b, read } = await start();
  await read(a, () => 'another shape');
  expect(await read(b, () => 1_000, options)).toEqual([1_000]);
});

it('a home does not take the offer for a lease of its closed cache', async () => {
  const { a, b, c, nodes, network, create, read } = await start();
  const [oldLoad, newLoad] = [gate(), gate()];
  for (const key of KEYS) void a.wrap(key, () => oldLoad.promise);
  await network.run(20);
  // New caches know of no earlier invalidation, so they must refuse the running loads.
  for (const cache of [b, c]) cache.close();
  const [next, reader] = nodes.slice(1).map(create);
  await network.run(20);
  for (const key of KEYS) void next.wrap(key, () => newLoad.promise);
  await network.run(20);
  oldLoad.open('old');
  await network.run(20);
  newLoad.open('new');
  await network.run(20);
  expect(await read(reader, () => 'new')).toEqual(['new']);
});

it('two caches without a namespace do not get the values of each other', async () => {
  const { a: users, nodes, network, create, read } = await start({ distribute: false });
  const [, products] = nodes.map(create);
  for (const cache of [users, products]) void cache.wrap('first use', () => 1, { distribute: true });
  await network.run(2_000);
  await read(users, () => 'user', { distribute: true });
  expect(await read(products, () => 'product', { distribute: true })).toEqual(['product']);
});

it.each([
  [20, 'own'],
  [200, 'fetched'],
])(
  'the age of an inner entry allows for clock drift: %i ms after an invalidation, the value is %s',
  async (ms, expected) => {
    const { a, b, network, read } = await start({ commitLagMs: 0 });
    const readRow = () => a.wrap('row', () => 'fetched', { distribute: false });
    await a.invalidate('row');
    await network.run(ms);
    await readRow();
    network.advance(60_000);
    await read(a, readRow);
    expect(await read(b, () => 'own')).toEqual([expected]);
  },
);

it("in a cluster that writes, a refresh does not see what its caller's transaction writes afterwards", async () => {
  const { a, b, network, read } = await start({ ttlMs: 1_000, staleMs: Infinity });
  await b.invalidate('other');
  await read(a, () => 'committed');
  await network.run(1_000);
  let rowInTransaction = 'committed';
  await a.wrap(KEYS[0], () => rowInTransaction);
  rowInTransaction = 'rolled back';
  await network.run(50);
  expect(await read(b, () => 'committed')).toEqual(['committed']);
  expect(await read(a, () => 'committed')).toEqual(['committed']);
});

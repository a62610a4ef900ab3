import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';
import { expect, it } from 'vitest';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { startCaches } from '../../support/nodes/cache-cluster.js';
import { SharedStore } from './shared-store.js';

/** Each instance is a service of its own, since a replica would get the new value itself. */
const ownService = host => ({ service: `service-${host}` });

/** The writer's calls take `lagMs` to reach the shared store, the reader's 1 ms. */
async function start(lagMs, options) {
  const {
    caches: stores,
    deployment,
    network,
    instances,
  } = await startCaches(2, node => new GwyhKeyvStore(node, options), ownService);
  const shared = new SharedStore(network, node => (node === instances[0].node ? lagMs : 1));
  const [writer, reader] = instances.map(({ node }, i) =>
    createCache({ stores: [stores[i], new Keyv(shared.connect(node))] }),
  );
  const database = { row: 'old' };
  const read = () => network.until(reader.wrap('k', () => database.row));
  async function keepReading(ms) {
    for (const until = network.now() + ms; network.now() < until; await deployment.pass(50)) await read();
    return read();
  }
  return { writer, stores, network, database, read, keepReading };
}
const WRITES = [['del', 'k'], ['set', 'k', 'new'], ['clear']];

it.each(WRITES)('a hot key is fresh a second after %s(), and cached again', async (method, ...args) => {
  const { writer, stores, database, read, keepReading } = await start(200);
  await read();
  database.row = 'new';
  void writer[method](...args);
  expect(await keepReading(100)).toBe('old');
  expect(await keepReading(1_000)).toBe('new');
  expect(await stores[1].has('k')).toBe(true);
});

it.each(WRITES)('a key that only the shared store held is fresh a second after %s()', async (method, ...args) => {
  const { writer, stores, network, database, keepReading } = await start(200);
  await network.until(writer.stores[1].set('k', 'old'));
  database.row = 'new';
  void writer[method](...args);
  await network.run(10);
  expect([await keepReading(100), await stores[1].get('k')]).toEqual(['old', 'old']);
  expect(await keepReading(1_000)).toBe('new');
});

it.each(WRITES)('a hot key recovers if %s() takes 5 s to reach the shared store', async (method, ...args) => {
  const { writer, database, read, keepReading } = await start(5_000);
  await read();
  database.row = 'new';
  void writer[method](...args);
  expect(await keepReading(4_500)).toBe('old');
  expect(await keepReading(15_500)).toBe('new');
});

it('a key is fresh even if more keys were deleted than the store can track', async () => {
  const { writer, stores, network, database, keepReading } = await start(900);
  await network.until(writer.stores[1].set('k', 'old'));
  database.row = 'new';
  void writer.del('k');
  void stores[0].deleteMany(Array.from({ length: 10_000 }, (_, i) => `${i}`));
  await network.run(700);
  expect(await keepReading(0)).toBe('old');
  expect(await keepReading(3_000)).toBe('new');
});

it.each([
  ['a changed value', 'new', {}, 2],
  ['an unchanged value', 'old', {}, 4],
  ['an unchanged value with sharedStoreLagMs: 0', 'old', { sharedStoreLagMs: 0 }, 1],
])('the rechecks of %s end', async (_name, value, options, expected) => {
  const { caches, deployment } = await startCaches(
    2,
    node => createCache({ stores: [new GwyhKeyvStore(node, options)] }),
    ownService,
  );
  await caches[1].wrap('k', () => 'old');
  await caches[0].del('k');
  let loads = 0;
  for (let ms = 0; ms < 70_000; ms += ms < 5_000 ? 100 : 1_000) {
    await deployment.pass(ms < 5_000 ? 100 : 1_000);
    await caches[1].wrap('k', () => (loads++, value));
  }
  expect(loads).toBe(expected);
});

it("a new value that follows the instance's own del() is loaded once", async () => {
  const { caches, deployment } = await startCaches(
    2,
    node => createCache({ stores: [new GwyhKeyvStore(node)] }),
    ownService,
  );
  await caches[0].wrap('k', () => 'old');
  await caches[0].del('k');
  await caches[0].wrap('k', () => 'new');
  await deployment.pass(5_000);
  expect(await caches[0].get('k')).toBe('new');
});

import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { startFleet } from '../../support/nodes/cache-fleet.js';

/** The first replica's report is ready after 6 s. The second one's loader starts after 5 s. */
async function startRace(options = {}) {
  const fleet = await startFleet(options);
  const [other, cache] = fleet.caches;
  void other.wrap('report', fleet.slowly(6_000, 'other'));
  await fleet.cluster.network.run(20);
  const race = loader => fleet.cluster.outcome(cache.wrap('report', loader, { loadTimeoutMs: 60_000 }));
  return { ...fleet, cache, race };
}

it('without loadTimeoutMs, a caller waits for its own loader', async () => {
  const { cache, slowly, time } = await startRace();
  expect(await time(cache.wrap('report', slowly(6_000, 'own')))).toEqual({
    value: 'own',
    ms: expect.closeTo(11_000, -2),
  });
});

describe('a nested load of a loader that races', () => {
  it.each([
    { startMs: 0, depth: 1 },
    { startMs: 0, depth: 2 },
    { startMs: 2_000, depth: 1 },
    { startMs: 2_000, depth: 2 },
  ])('is neither stored nor offered if that loader loses: %j', async ({ startMs, depth }) => {
    const { cluster, cache, race, slowly, readInTurn } = await startRace();
    const readRow = () => cache.wrap('row', slowly(2_000, 'foreign'));
    const read = depth === 1 ? readRow : () => cache.wrap('list', readRow);
    expect(await race(() => cluster.sleep(startMs).then(read))).toBe('other');
    await cluster.pass(4_000);
    for (const key of ['row', 'list']) expect(await readInTurn(key, () => 'right')).toEqual(Array(3).fill('right'));
  });

  it.each([
    ['value', () => 'foreign'],
    ['error', () => Promise.reject('released')],
  ])('gives its %s to no reader that joined before the loss', async (_, end) => {
    const { cluster, cache, race } = await startRace();
    const joining = cluster.sleep(5_500).then(() => cache.wrap('row', () => 'right'));
    await race(() => cache.wrap('row', () => cluster.sleep(2_000).then(end)));
    expect(await cluster.outcome(joining)).toBe('right');
  });

  it.each([
    { startMs: 0, reader: 1 },
    { startMs: 1_500, reader: 2 },
  ])('delays no reader that comes after the loss: %j', async ({ startMs, reader }) => {
    const { cluster, cache, caches, race, slowly, time } = await startRace();
    await race(() => cluster.sleep(startMs).then(() => cache.wrap('row', slowly(4_000, 'foreign'))));
    await cluster.pass(1_000);
    expect(await time(caches[reader].wrap('row', () => 'right'))).toEqual({
      value: 'right',
      ms: expect.closeTo(0, -2),
    });
  });

  it.each([
    [0, 2],
    [2_000, 1],
  ])('leaves a stale entry as it is, if that loader reads it after %i ms', async (startMs, expectedLoads) => {
    const { cluster, cache, race } = await startRace();
    let loads = 0;
    const load = () => (++loads === 1 ? 'right' : cluster.sleep(2_000).then(() => 'foreign'));
    const readRow = () => cache.wrap('row', load, { ttlMs: 100, staleMs: 60_000, distribute: false });
    await readRow();
    await race(() =>
      cluster
        .sleep(startMs)
        .then(readRow)
        .then(() => cluster.sleep(3_000)),
    );
    await cluster.pass(4_000);
    expect([loads, await cluster.outcome(readRow())]).toEqual([expectedLoads, 'right']);
  });

  it('is not stored if it wins a race of its own, and the outer loader loses', async () => {
    const { cluster, cache, caches, race, slowly } = await startRace();
    void cluster.sleep(4_900).then(() => caches[2].wrap('list', slowly(9_000, 'right')));
    await race(() => cache.wrap('list', () => cache.wrap('row', slowly(600, 'foreign')), { loadTimeoutMs: 1_500 }));
    await cluster.pass(1_000);
    expect(cache.has('row')).toBe(false);
  });

  it('is stored if that loader wins', async () => {
    const { cache, race } = await startRace();
    expect(await race(() => cache.wrap('row', () => 'own'))).toBe('own');
    expect([cache.has('row'), cache.has('report')]).toEqual([true, true]);
  });
});

/** Runs `work` in the loader after the loss, and returns its result. `readRow()` gives the number of its load. */
async function afterLoss(work, options = {}) {
  const { cluster, cache, race } = await startRace();
  let loads = 0;
  const readRow = () => cache.wrap('row', () => cluster.sleep(10).then(() => ++loads), options);
  let working;
  await race(() => (working = cluster.sleep(2_000).then(() => work({ cluster, cache, readRow }))));
  return { cluster, cache, readRow, result: await cluster.outcome(working) };
}

describe('a loader that has lost its race', () => {
  it('shares one load among its concurrent and later reads of a key, and stores nothing', async () => {
    const { cluster, readRow, result } = await afterLoss(async ({ readRow }) => [
      ...(await Promise.all([readRow(), readRow()])),
      await readRow(),
    ]);
    expect(result).toEqual([1, 1, 1]);
    expect(await cluster.outcome(readRow())).toBe(2);
  });

  it.each([
    ['an invalidation', ({ cache }) => cache.invalidate('row')],
    ['the invalidation of a tag', ({ cache }) => cache.invalidateTag('rows')],
    ['clear()', ({ cache }) => cache.clear()],
    ['the TTL', ({ cluster }) => cluster.sleep(1_000)],
  ])('loads a key again after %s', async (_, expire) => {
    const work = async parts => [await parts.readRow(), await expire(parts).then(parts.readRow), await parts.readRow()];
    const { result } = await afterLoss(work, { ttlMs: 1_000, tags: ['rows'] });
    expect(result).toEqual([1, 2, 2]);
  });

  it('gives no other reader a value that it keeps', async () => {
    const { cluster, cache, race } = await startRace();
    const readAndGoOn = () => cache.wrap('row', () => 'foreign').then(() => cluster.sleep(5_000));
    await race(() => cluster.sleep(2_000).then(readAndGoOn));
    await cluster.pass(2_000);
    expect(await cluster.outcome(cache.wrap('row', () => 'right'))).toBe('right');
  });

  it.each([
    { how: 'returned', afterMs: 1_000, isStored: true },
    { how: 'thrown', afterMs: 59_000, isStored: false },
    { how: 'thrown', afterMs: 61_000, isStored: true },
  ])('lets its timer cache once no branch of it can be running: %j', async ({ how, afterMs, isStored }) => {
    const { cluster, cache } = await afterLoss(({ cluster, readRow }) => {
      void cluster.sleep(afterMs).then(readRow);
      return how === 'returned' ? 'own' : Promise.reject('released');
    });
    await cluster.pass(afterMs + 1_000);
    expect(cache.has('row')).toBe(isStored);
  });

  it('does not keep what it reads in a transaction that has invalidated the key', async () => {
    const { result } = await afterLoss(async ({ cache, readRow }) => [
      await readRow(),
      await cache.transaction(() => cache.invalidate('row').then(readRow)),
      await readRow(),
    ]);
    expect(result).toEqual([1, 2, 3]);
  });

  it('stores nothing through a nested loader that outlives it', async () => {
    const { cluster, cache, readRow } = await afterLoss(({ cluster, cache, readRow }) => {
      void cache.wrap('list', () => cluster.sleep(1_000).then(readRow));
    });
    await cluster.pass(2_000);
    expect([cache.has('list'), await cluster.outcome(readRow())]).toEqual([false, 2]);
  });
});

it('an inner entry that is too old to share is still a hit', async () => {
  const { cluster, caches } = await startFleet({ commitLagMs: 0 });
  const [cache] = caches;
  await cache.invalidate('rate');
  await cluster.network.run(20);
  await cluster.outcome(cache.wrap('rate', () => 'cached'));
  await cluster.pass(60_000);
  expect(await cluster.outcome(cache.wrap('page', () => cache.wrap('rate', () => 'loaded')))).toBe('cached');
});

it('a page is shared although one of its rows was invalidated after another was loaded', async () => {
  const { cluster, caches, readInTurn } = await startFleet();
  const [cache] = caches;
  const readRow = key => cache.wrap(key, () => key, { distribute: false });
  await readInTurn('first use', () => 1);
  await readRow('old');
  await cluster.pass(500);
  await cluster.outcome(cache.invalidate('new', { confirm: true }));
  await cluster.pass(2_000);
  let loads = 0;
  await readInTurn('page', async () => [loads++, await readRow('old'), await readRow('new')]);
  expect(loads).toBe(1);
});

describe('a fetched page', () => {
  it('has the tags of a row that was cached before the first use of distribute', async () => {
    const { cluster, caches, readInTurn } = await startFleet({ distribute: false });
    const [a, b] = caches;
    const distribute = { distribute: true };
    await a.wrap('row', () => 'old');
    await readInTurn('first use', () => 1, distribute);
    await cluster.pass(2_000);
    await readInTurn('page', () => a.wrap('row', () => 'new'), distribute);
    expect(b.stats().loads).toBe(1);
    await cluster.outcome(a.invalidate('row', { confirm: true }));
    expect(await cluster.outcome(b.wrap('page', () => 'new', distribute))).toBe('new');
  });

  it('is not stored if its computed tag was invalidated during a load that began after the miss', async () => {
    const { cluster, caches, slowly } = await startFleet();
    const [a, b, c] = caches;
    void a.wrap('page', slowly(4_000, 'first'));
    await cluster.network.run(20);
    const reading = b.wrap('page', () => 'own', { tags: () => ['computed'] });
    await cluster.network.run(100);
    await c.invalidateTag('other');
    void c.wrap('page', slowly(300, 'second'), { tags: ['other'] });
    await cluster.network.run(100);
    await b.invalidateTag('computed');
    expect([await cluster.outcome(reading), b.has('page')]).toEqual(['second', false]);
  });

  it('is as old as the older of two loads of one row', async () => {
    const { cluster, caches } = await startFleet();
    const [a, b] = caches;
    const readRow = () => a.wrap('row', () => 'row', { ttlMs: 3_000, distribute: false });
    await readRow();
    await cluster.pass(100);
    // A new cache may have missed any earlier invalidation.
    b.close();
    const newcomer = new GwyhCache(cluster.nodes[1], { distribute: true });
    await cluster.pass(2_000);
    await cluster.outcome(a.wrap('page', () => Promise.all([readRow(), cluster.sleep(1_000).then(readRow)])));
    await cluster.pass(100);
    expect(await cluster.outcome(newcomer.wrap('page', () => 'own'))).toBe('own');
  });

  it("expires by its sourceLagMs after a row's invalidation that only the reader has seen", async () => {
    const { cluster, caches } = await startFleet();
    const [a, b] = caches;
    const lag = { sourceLagMs: 3_000 };
    a.close();
    await b.invalidate('row');
    await cluster.pass(100);
    const newcomer = new GwyhCache(cluster.nodes[0], { distribute: true });
    await cluster.pass(2_000);
    await cluster.outcome(newcomer.wrap('page', () => newcomer.wrap('row', () => 'lagging'), lag));
    await cluster.pass(100);
    expect(await cluster.outcome(b.wrap('page', () => 'own', lag))).toBe('lagging');
    await cluster.pass(850);
    expect(b.has('page')).toBe(false);
  });
});

it.each([Buffer.from('ab'), new Float32Array([1, 2]), new BigInt64Array(0), new DataView(new ArrayBuffer(3))])(
  'a fetched $constructor.name has memory of its own',
  async view => {
    const { readInTurn, total } = await startFleet();
    const [, fetched] = await readInTurn('a', () => ({ view }));
    expect(fetched).toStrictEqual({ view });
    expect([fetched.view.buffer.byteLength, total('loads')]).toEqual([view.byteLength, 1]);
  },
);

it('only instances with "service" share values, and each logs once with whom', async () => {
  const lines = [];
  const logger = { log: line => line.includes('shares values') && lines.push(line), warn() {}, error() {} };
  // The default name, from package.json.
  const named = { service: 'nestjs-gwyh', logger };
  const { readInTurn, cluster } = await startFleet({}, [
    { service: undefined },
    { service: undefined, logger },
    named,
    named,
  ]);
  let loads = 0;
  expect(await readInTurn('a', () => ++loads)).toEqual([1, 2, 3, 3]);
  expect(lines).toEqual(Array(2).fill(expect.stringMatching(/"nestjs-gwyh" in the zone "default"\.$/)));
  expect(cluster.instances[0].warnings).toEqual([expect.stringMatching(/reason: no-service.*GWYH_SERVICE/)]);
});

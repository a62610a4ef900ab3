import { describe, expect, it } from 'vitest';
import { useVirtualTimers } from '../../support/nodes/virtual-timers.js';
import { KEYS, startFleet } from '../../support/nodes/cache-fleet.js';

const ZONES = ['a', 'b', 'c'].map(zone => ({ zone }));
const forever = () => new Promise(() => {});

/** The first replica has begun to load each key. */
async function startSlowLoads(ms, { loadTimeoutMs = 3_600_000 } = {}) {
  const fleet = await startFleet({ loadTimeoutMs });
  useVirtualTimers(fleet.cluster.network);
  const readAll = (index, loader) =>
    Promise.all(KEYS.map(key => fleet.caches[index].wrap(key, loader))).then(values => [...new Set(values)]);
  void readAll(0, ms === Infinity ? forever : fleet.slowly(ms, 'other'));
  await fleet.cluster.network.run(20);
  return { ...fleet, readAll };
}

describe('a reader with loadTimeoutMs that has stopped waiting for another replica', () => {
  it.each([
    { otherMs: 6_000, ownMs: 6_000, value: 'other', ms: 6_000 },
    { otherMs: 20_000, ownMs: 20_000, value: 'other', ms: 20_000 },
    { otherMs: 8_000, ownMs: 1_000, value: 'own', ms: 6_000 },
    { otherMs: 1_400, ownMs: 1_400, value: 'other', ms: 1_400, loadTimeoutMs: 2_000 },
  ])('takes the first value, and keeps it: %j', async ({ otherMs, ownMs, value, ms, loadTimeoutMs }) => {
    const { cluster, readAll, slowly, time } = await startSlowLoads(otherMs, { loadTimeoutMs });
    expect(await time(readAll(1, slowly(ownMs, 'own')))).toEqual({ value: [value], ms: expect.closeTo(ms, -2) });
    await cluster.pass(10_000);
    expect(await readAll(1, () => 'later')).toEqual([value]);
  });

  it.each([
    [500, 'own error'],
    [2_000, ['other']],
  ])('and whose loader fails after %i ms gets %j', async (ownMs, expected) => {
    const { cluster, readAll } = await startSlowLoads(6_000);
    const fail = () => cluster.sleep(ownMs).then(() => Promise.reject('own error'));
    expect(await cluster.outcome(readAll(1, fail))).toEqual(expected);
    await cluster.pass(2_000);
  });

  it('gets that value although a third replica has taken the lease', async () => {
    const { cluster, readAll, slowly, time } = await startSlowLoads(8_000);
    void cluster.sleep(6_500).then(() => readAll(2, slowly(8_000, 'third')));
    expect(await time(readAll(1, slowly(8_000, 'own')))).toEqual({ value: ['other'], ms: expect.closeTo(8_000, -2) });
  });

  it('does not keep a value that was invalidated during the race', async () => {
    const { cluster, caches, readAll, slowly } = await startSlowLoads(7_000);
    void cluster.sleep(6_000).then(() => caches[2].clear());
    await cluster.outcome(readAll(1, slowly(7_000, 'own')));
    expect(await cluster.outcome(readAll(1, () => 'new'))).toEqual(['new']);
  });

  it.each([
    ['its own load has ended', 1_000, 7_000],
    ['a minute has passed', 600_000, 61_000],
  ])('stops asking when %s', async (_, ownMs, quietAfterMs) => {
    const { cluster, readAll, slowly } = await startSlowLoads(Infinity);
    void readAll(1, slowly(ownMs, 'own'));
    await cluster.network.run(quietAfterMs);
    const { requestsSent } = cluster.nodes[1].metrics();
    await cluster.network.run(2_000);
    expect(cluster.nodes[1].metrics().requestsSent).toBe(requestsSent);
  });
});

describe('replicas in different zones', () => {
  it('share if they set distributeAcrossZones', async () => {
    const options = [true, 'true', true, false].map(distributeAcrossZones => ({ distributeAcrossZones }));
    const { readInTurn } = await startFleet(options, [...ZONES, ZONES[0]]);
    for (const key of KEYS) {
      let loads = 0;
      expect(await readInTurn(key, () => ++loads)).toEqual([1, 1, 1, 2]);
    }
  });

  it('warn once after a minute without it, unless they have a replica in their zone', async () => {
    const { cluster, readInTurn, unsharedOf } = await startFleet({}, [...ZONES, ZONES[2], { service: 'mail' }]);
    await readInTurn('first', () => 1);
    await cluster.pass(58_000);
    await readInTurn('second', () => 1);
    expect(cluster.warnings).toEqual([]);
    await cluster.pass(3_000);
    for (const key of ['third', 'fourth']) await readInTurn(key, () => 1);
    const warned = [expect.stringContaining('"distributeAcrossZones: true"')];
    expect(cluster.instances.map(({ warnings }) => warnings)).toEqual([warned, warned, [], [], []]);
    expect(await unsharedOf(cluster.nodes[0])).toEqual({ zone: 2 });
  });
});

describe('a page that is built from cached rows', () => {
  it.each([
    { depth: 1, pauseMs: 2_000, commitLagMs: 0, expected: 1 },
    { depth: 2, pauseMs: 2_000, commitLagMs: 0, expected: 1 },
    { depth: 2, pauseMs: 2_000, expected: 2 },
  ])(
    'is built once for each change and recheck on six replicas: %j',
    async ({ depth, pauseMs, commitLagMs, expected }) => {
      const { cluster, caches } = await startFleet(
        { commitLagMs, ttlMs: Infinity },
        Array.from({ length: 6 }, () => ({})),
      );
      const rows = [0, 0, 0];
      let builds = 0;
      function read(cache) {
        const readRows = () => Promise.all(rows.map((_, id) => cache.wrap(`row:${id}`, () => rows[id])));
        return cache.wrap('page', async () => {
          builds++;
          const page = await (depth === 1 ? readRows() : cache.wrap('list', readRows));
          return cluster.sleep(200).then(() => page);
        });
      }
      const readEverywhere = () =>
        cluster.outcome(Promise.all(caches.map((cache, i) => cluster.sleep(15 + 15 * i).then(() => read(cache)))));
      await readEverywhere();
      for (const id of [0, 1, 0, 2]) {
        builds = 0;
        rows[id]++;
        void caches[0].transaction(() => caches[0].invalidate(`row:${id}`));
        expect(await readEverywhere()).toEqual(Array(6).fill(rows));
        await cluster.pass(pauseMs);
        await readEverywhere();
        expect(builds).toBe(expected);
      }
    },
  );

  it('is shared if it holds too many rows to give each its age', async () => {
    const { cluster, caches } = await startFleet();
    const ids = Array.from({ length: 6_000 }, (_, id) => id);
    const build = () =>
      Promise.all(ids.map(id => caches[0].wrap(`product-row:${id}`, () => id, { distribute: false })));
    await cluster.outcome(caches[0].wrap('page', build));
    await cluster.pass(1_000);
    expect(await cluster.outcome(caches[1].wrap('page', () => 'own'))).toHaveLength(6_000);
  });
});

it('a load that a page reaches by many paths travels once', async () => {
  const { cluster, caches } = await startFleet();
  const readAll = (prefix, loader) =>
    Promise.all(KEYS.map(key => caches[0].wrap(`${prefix} ${key}`, loader))).then(() => 1);
  await cluster.outcome(caches[0].wrap('page', () => readAll('product', () => readAll('setting', () => 1))));
  await cluster.pass(100);
  const totalBytes = () => cluster.nodes.reduce((sum, node) => sum + node.metrics().bytesSent, 0);
  const before = totalBytes();
  for (const cache of caches) expect(await cluster.outcome(cache.wrap('page', () => 'own'))).toBe(1);
  expect(totalBytes() - before).toBeLessThan(6_000);
});

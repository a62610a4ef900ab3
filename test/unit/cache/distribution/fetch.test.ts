import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache } from '../../../../lib/cache/index.js';
import { KEYS, startFleet } from '../../../support/nodes/cache-fleet.js';
import { partsOf, times } from '../cache-lab.js';

describe('a miss', () => {
  /** The third replica is the home of `key`. */
  let cluster, slowly, time, key, reader, loader, home, request, unshared;
  async function start(options = {}, nodeOptions = {}) {
    const fleet = await startFleet(
      { commitLagMs: 0, ...options },
      times(3, () => nodeOptions),
    );
    ({ cluster, slowly, time } = fleet);
    [reader, loader] = fleet.caches;
    home = cluster.instances[2];
    const { distribution, client } = partsOf(reader);
    key = KEYS.find(each => distribution.findHome(`/${each}`) === home.node.id);
    request = vi.spyOn(cluster.nodes[0], 'request');
    ({ unshared } = client.bus.totals.cache);
  }
  beforeEach(() => start());

  const read = (options = {}, load = () => 'own') => cluster.outcome(reader.wrap(key, load, options));
  async function loadElsewhere(load = () => 'other', options = {}) {
    loader.wrap(key, load, options).catch(() => undefined);
    await cluster.network.run(20);
  }
  const fallBehind = () => partsOf(reader).client.freshness.opened({});

  it('gets a value that is as old as its oldest load, and has its tags', async () => {
    await loader.wrap('inner', () => 1, { tags: ['inner'], distribute: false });
    await cluster.network.run(500);
    await loadElsewhere(() => loader.wrap('inner', () => 2), { tags: ['own'] });
    expect(await read()).toBe(1);
    const { since, tags } = partsOf(reader).inspect(`/${key}`);
    expect([cluster.network.now() - since.at, tags]).toEqual([expect.closeTo(525, -1.3), ['/own', '/inner']]);
  });

  it.each([
    ['the home is silent', 'home', () => home.stall()],
    ['the other load fails', 'not-stored', () => loadElsewhere(() => cluster.sleep(200).then(() => JSON.parse('{')))],
    ['the cache is behind', 'too-old', () => loadElsewhere().then(fallBehind)],
    [
      'a gap opens while it waits',
      'too-old',
      () => loadElsewhere(() => cluster.sleep(200).then(fallBehind).then(String)),
    ],
  ])('loads for itself if %s, and offers nothing', async (_, reason, act) => {
    await act();
    expect([await read({ loadTimeoutMs: 1_000 }), unshared]).toEqual(['own', { [reason]: 1 }]);
    expect(request.mock.calls.filter(([, payload]) => Buffer.from(payload).includes('offer'))).toEqual([]);
  });

  it('refuses a value whose tag it has invalidated, and then shares its own', async () => {
    await loadElsewhere(() => loader.wrap('inner', () => 'other', { tags: ['t'], distribute: false }));
    await reader.invalidateTag('t');
    expect([await read(), unshared]).toEqual(['own', {}]);
    await cluster.network.run(20);
    expect(await cluster.outcome(loader.wrap(key, () => 'again'))).toBe('own');
  });

  it('refuses a value that has outlived partitionTtlMs', async () => {
    await start({ partitionTtlMs: 1_000, crashTtlMs: Infinity });
    const [fourth] = await cluster.add(1);
    cluster.isolate(fourth);
    await cluster.until(() => partsOf(reader).client.freshness.report().state === 'partitioned');
    await loader.wrap('inner', () => 'other', { distribute: false });
    await cluster.network.run(800);
    await loadElsewhere(() => loader.wrap('inner', () => 'unused'));
    await cluster.network.run(300);
    expect(await read()).toBe('own');
  });

  it.each([
    [Infinity, 5_000],
    [1_000, 500],
  ])('with a timeout of %d ms waits for %i ms', async (loadTimeoutMs, ms) => {
    await loadElsewhere(slowly(9_000, 'other'));
    expect(await time(reader.wrap(key, () => 'own', { loadTimeoutMs }))).toEqual({
      value: 'own',
      ms: expect.closeTo(ms, -1),
    });
    await cluster.network.run(300);
    request.mockClear();
    await cluster.network.run(1_000);
    expect([unshared, request.mock.calls]).toEqual([{ 'slow-load': 1 }, []]);
  });

  it.each([
    ['fails', 6_000, 'own', () => JSON.parse('{')],
    ['ends within a minute', 59_000, 'other', () => 'other'],
    ['ends after a minute', 61_000, 'own', () => 'other'],
  ])('races with another load that %s', async (_, ms, expected, end) => {
    await loadElsewhere(() => cluster.sleep(ms).then(end));
    expect(await read({ loadTimeoutMs: 100_000 }, slowly(ms, 'own'))).toBe(expected);
  });

  it('gives all inner loads one age if their own would not fit the offer', async () => {
    await start({}, { maxMessageBytes: 1_024 });
    const keys = times(60, String);
    const readRows = () => keys.map(row => loader.wrap(row, () => 1, { distribute: false }));
    await loadElsewhere(() => Promise.all(readRows()).then(() => 'other'));
    expect(await read()).toBe('other');
  });

  it.each([
    ['not-stored', () => undefined, {}],
    ['size', () => 'own', { tags: times(300, i => `tag ${i}`) }],
    ['class', () => new URL('http://shop.test'), { copy: false }],
  ])(
    'releases its lease for the reason %s, and asks again only after a load to share',
    async (reason, load, options) => {
      await start({}, { maxMessageBytes: 1_024 });
      await read(options, load);
      expect(unshared).toEqual({ [reason]: 1 });
      expect((await time(loader.wrap(key, () => 'other'))).ms).toBeLessThan(50);
      const requests = [];
      for (let i = 0; i < 2; i++) {
        await reader.invalidate(key);
        request.mockClear();
        await read();
        requests.push(request.mock.calls.length);
      }
      expect(requests).toEqual([0, 2]);
    },
  );
});

it('a second cache of a node shares nothing', async () => {
  const { cluster, unsharedOf } = await startFleet({}, [{}, {}]);
  const [node] = cluster.nodes;
  const second = new GwyhCache(node, { distribute: true });
  onTestFinished(() => second.close());
  await cluster.outcome(second.wrap(KEYS[0], () => 1));
  expect(await unsharedOf(node)).toEqual({ 'second-cache': 1 });
});

it('a replica that has been alone in its zone for a minute says so', async () => {
  const { cluster, caches, unsharedOf } = await startFleet({}, [{ zone: 'eu' }, { zone: 'us' }]);
  for (const key of KEYS.slice(0, 2)) {
    await cluster.outcome(caches[0].wrap(key, () => 1));
    cluster.network.advance(60_000);
  }
  expect(await unsharedOf(cluster.nodes[0])).toEqual({ zone: 1 });
  expect(cluster.warnings).toEqual([expect.stringContaining('no other replica is in the zone "eu"')]);
});

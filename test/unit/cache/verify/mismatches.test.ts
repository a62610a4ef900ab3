import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { momentOf } from '../../../../lib/cache/base/moment.js';
import { GwyhCache } from '../../../../lib/cache/index.js';
import { Excuses } from '../../../../lib/cache/verify/excuses.js';
import { Streaks } from '../../../../lib/cache/verify/streaks.js';
import { beginHandler } from '../../../../lib/cache/writing/scope.js';
import { startLoad } from '../../../support/nodes/cache-cluster.js';
import { KEYS } from '../../../support/nodes/cache-fleet.js';
import { createParts, partsOf, startLab, times } from '../cache-lab.js';

describe('a mismatch', () => {
  let cluster, clock, node, warnings, suspend, cache;
  const create = options => (cache = new GwyhCache(node, { verify: 1, commitLagMs: 0, ...options }));
  beforeEach(async () => {
    ({ cluster, clock, node, warnings, suspend } = await startLab(3));
    create();
  });

  /** Caches a value, and checks it against one that is always the same, or new each time. */
  async function differ(kind = 'wrong', key = 'k') {
    let loads = 0;
    await cache.wrap(key, () => 'old', { tags: ['tag'] });
    await cache.wrap(key, () => (kind === 'wrong' ? 'new' : loads++));
  }
  const pass = ms => cluster.pass(ms, 250);
  const results = () =>
    ['wrong', 'explained', 'uncompared'].flatMap(name => times(cache.stats()[`${name}Checks`], () => name));
  const invalidate = () => cache.invalidateTag('tag');
  const silence = () => cluster.instances[1].stall();
  const hide = () => partsOf(cache).client.freshness.opened({});
  function partition() {
    cluster.instances[1].crash();
    return cluster.until(() => partsOf(cache).client.freshness.report().state === 'partitioned');
  }

  it.each([
    ['wrong', 'nothing happens', 'wrong', 0, () => undefined],
    ['wrong', 'its tag is invalidated', 'explained', 0, invalidate],
    ['wrong', 'the process turns out to have been frozen', 'explained', 0, () => suspend()],
    ['wrong', 'a gap hides it', 'explained', 0, hide],
    ['wrong', 'the cache is closed', 'uncompared', 0, () => cache.close()],
    ['unstable', 'nothing happens', 'uncompared', 1, () => undefined],
    ['unstable', 'its tag is invalidated', 'uncompared', 0, invalidate],
    ['unstable', 'a gap hides it', 'explained', 1, hide],
  ])('that is %s ends after 4 s, if %s, as %s, and leaves %i entries', async (kind, _, result, entries, act) => {
    await differ(kind);
    await pass(3_750);
    expect(results()).toEqual([]);
    await act();
    await pass(500);
    expect([results(), cache.stats().entries]).toEqual([[result], entries]);
  });

  it.each([
    ['a member is silent', silence],
    ['the cache is partitioned', partition],
  ])('is no finding while %s, but drops its entry', async (_, act) => {
    await act();
    await differ();
    await pass(8_500);
    expect([results(), cache.has('k')]).toEqual([['explained'], false]);
  });

  it('does not drop the entry that has replaced its own', async () => {
    create({ ttlMs: 3_000 });
    await differ();
    await pass(3_000);
    await cache.wrap('k', () => 'new');
    await pass(1_500);
    expect([results(), cache.has('k')]).toEqual([['wrong'], true]);
  });

  it('is counted at once if it is explained already, or 1,000 others are pending', async () => {
    await cache.wrap('k', () => 'old', { tags: ['tag'] });
    await cache.wrap('k', () => invalidate().then(() => 'new'));
    await Promise.all(times(1_001, i => differ('wrong', `k${i}`)));
    expect(results()).toEqual(['explained', 'uncompared']);
  });

  it('makes this node ask the members after 1 s and 4 s, but at most every 2 s', async () => {
    const requestAll = vi.spyOn(node, 'requestAll');
    const rounds = [];
    await differ();
    for (let ms = 250; ms <= 10_000; ms += 250) {
      await pass(250);
      if (ms === 1_500) await differ('wrong', 'other');
      if (requestAll.mock.calls.length > rounds.length) rounds.push(ms);
    }
    expect(rounds).toEqual([1_000, 3_000, 5_000, 7_000]);
  });

  it('keeps a cache with `distribute` from fetching the wrong value again', async () => {
    cache.close();
    const caches = cluster.nodes.map(each => new GwyhCache(each, { distribute: true, commitLagMs: 0 }));
    await pass(6_000);
    const readAll = (own, value, options) =>
      cluster.outcome(Promise.all(KEYS.map(key => own.wrap(key, () => value, options))));
    for (const each of caches) await readAll(each, 'old');
    await readAll(caches[0], 'new', { verify: 1 });
    await pass(4_500);
    expect(await readAll(caches[0], 'new')).toEqual(KEYS.map(() => 'new'));
  });

  it('is reported once, and a check of its entry that ends later gets the same result', async () => {
    await differ();
    const finish = await startLoad(cache, 'k');
    await pass(4_500);
    await finish('new');
    expect([results(), cache.stats().findings]).toEqual([['wrong', 'wrong'], 1]);
  });

  it('ends although the logger throws', async () => {
    create({ logger: { warn: () => JSON.parse('{') } });
    await differ();
    await pass(4_500);
    expect([results(), cache.has('k')]).toEqual([['wrong'], false]);
  });

  it.each([
    ['wrong', 'all are heard', true, () => undefined],
    ['wrong', 'the cache is partitioned', false, partition],
    ['unstable', 'all are heard', false, () => undefined],
  ])('that is %s for a second, three times, while %s, is a finding: %s', async (kind, _, isFinding, act) => {
    await act();
    for (let i = 0; i < 3; i++) {
      await differ(kind);
      await pass(1_250);
      await invalidate();
      await pass(3_000);
    }
    expect(warnings.join().includes('keep going stale')).toBe(isFinding);
  });

  it.each([
    [60_000, true],
    [500, false],
  ])(
    'that an old snapshot could explain, three times with a TTL of %i ms, is a finding: %s',
    async (ttlMs, isFinding) => {
      create({ commitLagMs: 2_000, ttlMs });
      for (let i = 0; i < 3; i++) {
        await cache.transaction(invalidate);
        await pass(1_250);
        await differ();
        await pass(4_500);
      }
      expect(results()).toEqual(isFinding ? ['wrong', 'explained', 'explained'] : times(3, () => 'explained'));
    },
  );

  it('leaves no timer behind', async () => {
    await differ();
    await pass(4_500);
    const schedule = vi.spyOn(node.clock, 'schedule');
    const reviewAt = clock.now() + 750;
    await pass(1_000);
    expect(schedule).not.toHaveBeenCalledWith(reviewAt, expect.anything());
  });

  it('that alternates in a third entry is no finding while the cache is partitioned', async () => {
    await partition();
    for (let i = 0; i < 3; i++) {
      clock.advance(1);
      for (const value of 'ababab') await cache.wrap(`user:${i}`, () => value);
    }
    expect(cache.stats()).toMatchObject({ checks: 15, findings: 0 });
  });
});

it('a streak counts the entries that were loaded after its last one, and ends after two minutes', () => {
  const streaks = new Streaks();
  const steps = [
    [0, 10],
    [10, 20],
    [11, 20],
    [21, 120_020],
    [0, 240_021],
    [240_022, 240_023],
    [240_024, 240_025],
  ];
  expect(steps.map(step => streaks.extend('user', ...step))).toEqual([false, false, false, true, false, false, true]);
});

const loadAt = at => ({ read: { id: '/k' }, since: { at }, startedAt: at });
const entryOf = more => ({
  tags: [],
  trustedUntil: Infinity,
  recheckAt: Infinity,
  loadedAt: 16_000,
  since: momentOf(performance),
  ...more,
});

describe('with a commitLagMs of 5 s, a difference', () => {
  let parts, excuses;
  function invalidateAt(at) {
    performance.now = () => at;
    parts.apply({ kind: 'key', id: '/k' });
  }
  beforeEach(() => {
    onTestFinished(() => void delete performance.now);
    parts = createParts({ commitLagMs: 5_000 });
    excuses = new Excuses(parts);
    invalidateAt(10_000);
  });
  const TRUSTED = { trustedUntil: Infinity };

  it.each([
    ['old-view', 30_000, { trustedUntil: 1 }, TRUSTED],
    ['old-view', 30_000, {}, { trustedUntil: 1 }],
    ['unproven', 19_999, {}, TRUSTED],
    ['none', 20_000, {}, TRUSTED],
    ['unproven', 14_999, { loadedAt: 10_000 }, TRUSTED],
    ['none', 15_000, { loadedAt: 10_000 }, TRUSTED],
  ])('outside a handler has the excuse %s at %i ms, with %j and %j', (excuse, at, entry, outcome) => {
    expect(excuses.find(loadAt(at), entryOf(entry), outcome)).toBe(excuse);
  });

  it('is an old view only in a handler that began before the load, while its snapshot can be open', () => {
    const [earlier, entry, later] = [beginHandler(), entryOf(), beginHandler()];
    const find = (handler, at) => handler.run(() => excuses.find(loadAt(at), entry, TRUSTED));
    expect([find(earlier, 17_000), find(earlier, 20_000), find(later, 17_000)]).toEqual(['old-view', 'none', 'none']);
  });

  /** A step is a check with its time and value, or the time of an invalidation. The entry holds "new". */
  it.each([
    ['unproven', [[20_000, 'old'], 21_000, [21_100, 'newer']]],
    ['late-commit', [[20_000, 'old'], 21_001, [21_100, 'newer']]],
    ['late-commit', [[21_100, 'newer']]],
    ['late-commit', [[20_000, 'new'], 21_000, [21_100, 'newer']]],
    ['late-commit', [[20_000, 'old'], 21_000, [21_100, 'old']]],
    ['late-commit', [[14_000, 'old'], 14_500, [14_999, 'newer']]],
    ['unproven', [[14_000, 'old'], 14_500, [14_600, 'new'], [15_000, 'newer']]],
    ['unproven', [[20_000, 'older'], 20_100, [20_200, 'old'], 20_300, [20_400, 'newer']]],
    ['late-commit', [[20_000, 'old'], 20_100, [20_200, 'old'], 20_300, [20_400, 'newer']]],
    ['late-commit', [[20_000, 'old'], [20_100, 'old', Infinity], 20_300, [20_400, 'newer']]],
  ])('before the recheck has the excuse %s after %j', (excuse, steps) => {
    for (const step of steps) {
      if (typeof step === 'number') invalidateAt(step);
      else excuses.record(loadAt(step[0]), entryOf({ recheckAt: step[2] ?? 1 }), step[1]);
    }
    expect(excuses.find(loadAt(steps.at(-1)[0]), entryOf({ recheckAt: 1, value: 'new' }), TRUSTED)).toBe(excuse);
  });
});

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { momentOf } from '../../../../lib/cache/base/moment.js';
import { RecentInvalidations } from '../../../../lib/cache/entries/recent-invalidations.js';
import { Excuses } from '../../../../lib/cache/verify/excuses.js';
import { Mismatches } from '../../../../lib/cache/verify/mismatches.js';
import { Streaks } from '../../../../lib/cache/verify/streaks.js';
import { beginHandler } from '../../../../lib/cache/writing/scope.js';
import { scriptNode, times } from '../scripted-node.js';

describe('a mismatch', () => {
  let node, clock, parts, client, entries, mismatches, results;
  beforeEach(() => {
    ({ node, clock } = scriptNode({ members: () => [{}], requestAll: vi.fn<(...args) => unknown>(async () => [{}]) }));
    client = { flushIfThawed() {}, freshness: { report: () => ({}), hides: () => false } };
    parts = { node, client, counters: { flushes: 0 }, recent: new RecentInvalidations(clock, 100, 0) };
    parts.recent.sequences.rememberIds();
    results = [];
    entries = { peek: ({ slot }) => entries[slot], isFresh: () => true, drop: () => results.push('dropped') };
    mismatches = new Mismatches(parts, entries, {
      count: (_, result, checks = 1) => results.push(`${checks} ${result}`),
      reportFinding: (_, evidence) => results.push(evidence),
      reportUnstable: () => results.push('unstable'),
    });
  });

  function create(key = 'k') {
    entries[key] = { tags: ['tag'], loadedAt: clock.now() };
    return { id: `/${key}`, key, entry: entries[key], checked: momentOf(clock), flushes: parts.counters.flushes };
  }
  const add = (mismatch, kind = 'wrong') =>
    mismatches.add(mismatch, kind === 'unstable' ? 'wrong' : kind, async () => kind === 'unstable');
  async function pass(ms) {
    for (let left = ms; left > 0; left -= 250) await clock.run(Math.min(250, left));
    return results.splice(0);
  }
  const invalidate = () => parts.recent.record({ kind: 'tag', id: 'tag' });
  const partition = () => (client.freshness.report = () => ({ state: 'partitioned' }));
  const silence = () => node.requestAll.mockResolvedValue([{ error: new Error() }]);

  it.each([
    ['wrong', 'nothing happens', ['1 wrong', 'dropped', 'lasting'], () => undefined],
    ['wrong', 'its entry is replaced', ['1 wrong', 'lasting'], () => create()],
    ['wrong', 'its tag is invalidated', ['1 explained'], invalidate],
    ['wrong', 'the cache is flushed', ['1 explained'], () => parts.counters.flushes++],
    [
      'wrong',
      'the process turns out to have been frozen',
      ['1 explained'],
      () => (client.flushIfThawed = () => parts.counters.flushes++),
    ],
    ['wrong', 'a member is silent', ['1 explained', 'dropped'], silence],
    ['wrong', 'the cache is partitioned', ['1 explained', 'dropped'], partition],
    ['wrong', 'a gap hides it', ['1 explained', 'dropped'], () => (client.freshness.hides = () => true)],
    ['wrong', 'the cache is bypassed', ['1 uncompared'], () => (client.isBypassing = true)],
    ['doubtful', 'nothing happens', ['1 explained'], () => undefined],
    ['unstable', 'nothing happens', ['1 uncompared', 'unstable'], () => undefined],
    ['unstable', 'its tag is invalidated', ['1 uncompared'], invalidate],
    ['unstable', 'a member is silent', ['1 explained'], silence],
  ])('that is %s ends after 4 s, if %s, as %j', async (kind, _, expected, act) => {
    await add(create(), kind);
    expect(await pass(3_999)).toEqual([]);
    act();
    expect(await pass(1)).toEqual(expected);
    const schedule = vi.spyOn(clock, 'schedule');
    clock.advance(5_000);
    expect([results, schedule.mock.calls]).toEqual([[], []]);
  });

  it.each([
    [['doubtful', 'wrong', 'doubtful'], '3 wrong', '1 wrong'],
    [['unstable', 'wrong'], '2 uncompared', '1 uncompared'],
  ])('shares its result with the further checks of its entry: %j', async (kinds, result, later) => {
    const mismatch = create();
    for (const kind of kinds) await add(mismatch, kind);
    expect((await pass(4_000))[0]).toBe(result);
    await add(mismatch);
    expect([await pass(5_000), mismatches.reportIfStreak(mismatch)]).toEqual([[later], false]);
  });

  it('is counted at once if it is explained already, or 1,000 others are pending', async () => {
    const explained = create();
    invalidate();
    await add(explained);
    await Promise.all(times(1_001, i => add(create(`k${i}`))));
    expect(results).toEqual(['1 explained', '1 uncompared']);
  });

  it('makes this node ask the members after 1 s and 4 s, but at most every 2 s', async () => {
    const [start, rounds] = [clock.now(), []];
    node.requestAll = async () => [{ at: rounds.push(clock.now() - start) }];
    await add(create());
    await pass(1_500);
    await add(create('other'));
    await pass(10_000);
    expect(rounds).toEqual([1_000, 3_000, 5_000, 7_000]);
  });

  it('records the dropped entry as invalidated if the cache fetches values', async () => {
    const record = vi.spyOn(parts.recent.times, 'record');
    for (const fetches of [undefined, 0]) {
      parts.counters.fetches = fetches;
      await add(create());
      await pass(6_000);
    }
    expect(record.mock.calls).toMatchObject([[{ kind: 'key', id: '/k' }, expect.any(Number)]]);
  });

  it('ends although the logger throws', async () => {
    client.flushIfThawed = entries.drop = () => JSON.parse('{');
    await add(create());
    expect(await pass(4_000)).toEqual(['1 wrong', 'lasting']);
  });

  it.each([
    ['wrong', 'all are heard', true, () => undefined],
    ['wrong', 'a member is silent', false, silence],
    ['wrong', 'the cache is partitioned', false, partition],
    ['wrong', 'the round brings the invalidation', false, () => (client.flushIfThawed = invalidate)],
    ['wrong', 'its entry has expired', true, () => (entries.isFresh = () => false)],
    ['doubtful', 'its entry has expired', false, () => (entries.isFresh = () => false)],
    ['doubtful', 'its entry is fresh', true, () => undefined],
    ['unstable', 'all are heard', false, () => undefined],
  ])('that is %s for a second, three times, while %s, is a finding: %s', async (kind, _, isFinding, act) => {
    act();
    const all = [];
    for (let i = 0; i < 3; i++) {
      await add(create(), kind);
      all.push(...(await pass(1_250)));
      invalidate();
      all.push(...(await pass(3_000)));
    }
    expect(all.includes('repeated')).toBe(isFinding);
  });

  it.each([
    ['nothing happens', ['dropped', 'alternating'], () => undefined],
    ['it is explained', [], invalidate],
    ['the cache is partitioned', [], partition],
  ])('that alternates in a third entry, if %s, ends as %j', (_, expected, act) => {
    const verdicts = times(3, i => {
      clock.advance(1);
      const mismatch = create();
      if (i === 2) act();
      return mismatches.reportIfStreak(mismatch);
    });
    expect([verdicts, results]).toEqual([[false, false, expected.length > 0], expected]);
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
  let invalidatedAt, excuses;
  beforeEach(() => {
    invalidatedAt = 10_000;
    excuses = new Excuses({ recent: { commits: { latestOf: () => invalidatedAt } } }, 5_000);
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
      if (typeof step === 'number') invalidatedAt = step;
      else excuses.record(loadAt(step[0]), entryOf({ recheckAt: step[2] ?? 1 }), step[1]);
    }
    expect(excuses.find(loadAt(steps.at(-1)[0]), entryOf({ recheckAt: 1, value: 'new' }), TRUSTED)).toBe(excuse);
  });
});

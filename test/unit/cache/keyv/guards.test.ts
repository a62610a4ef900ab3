import { beforeEach, describe, expect, it } from 'vitest';
import { OpenFills } from '../../../../lib/cache/keyv/open-fills.js';
import { RecentChanges } from '../../../../lib/cache/keyv/recent-changes.js';
import { UnfilledMisses } from '../../../../lib/cache/keyv/unfilled-misses.js';
import { times } from '../cache-lab.js';

describe('open fills, whose loads take up to a second,', () => {
  let fills;
  beforeEach(() => (fills = new OpenFills([], 1_000, 'first')));
  const open = (...list) => list.forEach(now => fills.open(now));
  const close = (...digests) => digests.map(digest => fills.close(0, digest));

  it.each([
    [[0, 999], 2],
    [[0, 1_000], 1],
    [[0, 500, 1_000], 3],
    [[0, 500, 1_000, 1_999, 2_000], 3],
  ])('after misses at %j are %i, and each set closes one', (list, count) => {
    open(...list);
    expect(times(count, () => [fills.count, close('v')][0])).toEqual(times(count, i => count - i));
  });

  it('trust a value once it was set more often in a row than fills were overtaken', () => {
    open(0, 0);
    fills.overtake(undefined);
    expect(close('a', 'a', 'b', 'a', 'a', 'a')).toEqual([false, false, false, false, false, true]);
  });

  it('trust any value once the overtaken loads have ended', () => {
    open(0, 200);
    fills.restart('later');
    expect([fills.close(1_199, 'a'), fills.close(1_200, 'b'), fills.since]).toEqual([false, true, 'later']);
  });

  it.each([
    [['v', 'v'], true],
    [[undefined, 'v', 'v'], false],
    [['other', 'v'], false],
  ])('that were overtaken by sets of %j trust the value "v": %s', (spared, isTrusted) => {
    open(0);
    spared.forEach(digest => fills.overtake(digest));
    expect(close('v')).toEqual([isTrusted]);
  });
});

describe('with a shared store that lags by a second,', () => {
  let changes;
  beforeEach(() => (changes = new RecentChanges(2)));
  const change = (spared, from = 'a', now = 0, id = 'k') => changes.recordChange(id, spared, from ?? undefined, now);
  const drop = (...digests) => digests.forEach(digest => changes.recordDrop('k', digest, 0));

  it.each([
    ['another instance has deleted it', 999, 100, 1_000, () => change()],
    ['the load was slow', 999, 2_000, 8_000, () => change()],
    ['the load was very slow', 999, 16_000, Infinity, () => change()],
    ['the miss came after the lag', 1_000, 1_000, Infinity, () => change()],
    ['this store has deleted it', 0, 100, Infinity, () => change(undefined, null)],
    ['this store has deleted it after another', 60, 100, 1_050, () => [change(), change(undefined, null, 50)]],
    ['another instance has set that value', 0, 100, Infinity, () => times(2, () => change('v'))],
    ['that value has followed a delete', 0, 100, 1_000, () => [change(), change('v', 'a', 50), change('v', 'a', 60)]],
    ['all was cleared', 999, 100, 1_000, () => changes.recordClear(0)],
    [
      'the change of another instance was pushed out',
      0,
      100,
      1_000,
      () => times(3, id => change(undefined, 'a', 0, id)),
    ],
    ['an own change was pushed out', 0, 100, Infinity, () => times(3, id => change(undefined, null, 0, id))],
    ['a dropped value is back', 5_000, 14_999, 59_996, () => [change(), drop('v', 'a', 'b', 'b', 'c')]],
    ['it is back after 15 s', 5_000, 15_000, Infinity, () => [change(), drop('v')]],
    ['four others were dropped since', 5_000, 5_000, Infinity, () => [change(), drop('v', 'a', 'b', 'c', 'd')]],
    [
      'another was dropped 15 s later',
      20_000,
      20_000,
      Infinity,
      () => [drop('v'), change(undefined, 'a', 15_000), changes.recordDrop('k', 'a', 15_000)],
    ],
  ])('if %s, a fill from %i to %i ms is rechecked at %d', (_, missedAt, now, expected, act) => {
    act();
    expect(changes.recheckAt('k', 'v', missedAt, now, 1_000)).toBe(expected);
  });

  it('fills in a row that contradict another instance are counted until one agrees, or the key is deleted', () => {
    const steps = [['x'], ['x'], ['x', null], ['x'], ['v'], ['x'], [], ['x']];
    expect(steps.map(step => [change(step[0], step[1]), changes.recordFill('k', 'v')][1])).toEqual([
      1, 2, 0, 3, 0, 1, 0, 1,
    ]);
  });

  it('the keys that other members have set are listed until a clear', () => {
    changes = new RecentChanges(10);
    [
      ['v', 'a'],
      ['v', 'b'],
      ['v', null],
      [undefined, 'a'],
    ].forEach(([spared, from], id) => change(spared, from, 5, id));
    const listAfter = at => [changes.recordClear(at), changes.idsSetByOthers(new Set(['b']))][1];
    expect([5, 6].map(listAfter)).toEqual([[0], []]);
  });
});

describe('ten misses of keys that others have set', () => {
  let now, misses, warned;
  beforeEach(() => {
    [now, warned] = [0, []];
    misses = new UnfilledMisses(
      { now: () => now },
      { warnOnce: (_code, _line, prefix) => warned.push(prefix) },
      () => false,
    );
  });
  const miss = count => times(count, i => misses.recordMiss(`/user:${i}`, `user:${i}`));
  const set = (i, others) => misses.recordSet(`/user:${i}`, `user:${i}`, 'v', others);

  it.each([
    ['20 s pass', 1, 20_000, () => undefined],
    ['less time passes', 0, 19_999, () => undefined],
    ['one of them is filled', 0, 20_000, () => set(3)],
    ['another key of theirs is filled', 0, 20_000, () => set(50, 'other')],
    ['a key of this instance is set', 1, 20_000, () => set(50)],
    [
      'they follow two fills with the same value',
      1,
      20_000,
      () => [times(2, () => set(1, 'v')), set(1, 'other'), miss(10)],
    ],
    ['they follow three such fills', 0, 20_000, () => [times(3, () => set(1, 'v')), miss(10)]],
  ])('draw, if %s, %i warnings', (_, count, ms, act) => {
    now = 50_000;
    miss(10);
    act();
    now += ms;
    miss(2);
    set(1);
    now += 1e6 * count;
    miss(count * 20);
    expect(warned).toEqual(times(count, () => 'user'));
  });
});

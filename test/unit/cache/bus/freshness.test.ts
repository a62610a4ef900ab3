import { beforeEach, describe, expect, it } from 'vitest';
import { momentOf } from '../../../../lib/cache/base/moment.js';
import { CrashExpiry } from '../../../../lib/cache/bus/crash-expiry.js';
import { Freshness } from '../../../../lib/cache/bus/freshness.js';
import { follow, startLab, times } from '../cache-lab.js';

const [A, B] = [{}, {}];
let cluster, clock, node, freshness, expired;
beforeEach(async () => {
  ({ cluster, clock, node } = await startLab(1));
  expired = [];
  freshness = new Freshness(node, before => expired.push(before));
});

const load = () => momentOf(clock);
/** Opens each gap after a load, and returns these loads and a last one. */
const loadAround = (...gaps) => [...gaps.map(gap => [load(), freshness.opened(gap)][0]), load()];
const hidden = loads => loads.map(since => freshness.hides(since));

describe('of two gaps', () => {
  it.each([
    ['none closes', [true, true, false], () => undefined],
    ['the first closes', [true, true, false], () => freshness.closed(A)],
    ['the second closes', [true, false, false], () => freshness.closed(B)],
    ['both close', [false, false, false], () => freshness.closeAll()],
    ['the first grows', [true, true, true], () => [freshness.opened(A), freshness.closed(B)]],
    ['the first expires', [true, false, false], () => [freshness.expired([A]), freshness.closed(B)]],
    ['both expire', [true, true, false], () => freshness.expired([B, A])],
  ])('if %s, the loads before, between and after them are hidden: %j', (_, expected, act) => {
    const loads = loadAround(A, B);
    act();
    expect(hidden(loads)).toEqual(expected);
  });

  it('an expired one is reported, and hides earlier values for good', () => {
    const [before, after] = loadAround(A);
    freshness.expired([A]);
    expect([freshness.hides(before, 0), freshness.waitFor(before), freshness.hides(after)]).toEqual([
      true,
      undefined,
      false,
    ]);
    expect([expired, freshness.report().state]).toEqual([[before.sequence + 1], 'current']);
  });
});

describe('a read', () => {
  it.each([
    ['closes', () => freshness.closed(A), false],
    ['is 100 ms old', () => clock.advance(1), true],
  ])('waits until the gap %s', async (_, act, isHidden) => {
    const [since] = loadAround(A);
    clock.advance(50);
    const waits = times(2, () => follow(freshness.waitFor(since)));
    await clock.run(49);
    expect(waits[0].isDone).toBe(false);
    freshness.opened(B);
    act();
    await clock.run(0);
    expect([waits[1].isDone, freshness.hides(since, waits[0].value)]).toEqual([true, isHidden]);
  });

  it.each([
    [99, true],
    [100, false],
    [999, false],
    [1_000, true],
  ])('waits for a new gap beside one of %i ms: %s', (ms, waits) => {
    const [old] = loadAround(A);
    clock.advance(ms);
    const [since, current] = loadAround(B);
    const wait = [since, old, current, undefined].map(each => freshness.waitFor(each) !== undefined);
    freshness.closeAll();
    expect(wait).toEqual([waits, ms < 100, false, false]);
  });
});

it('a value that was loaded within the lag after an open gap is rechecked when the source has caught up', () => {
  const [before, , after] = loadAround(A, B);
  const { at } = after;
  clock.advance(300);
  const later = load();
  expect(
    [
      [before, 300],
      [after, 300],
      [after, 0],
      [later, 300],
    ].map(args => freshness.recheckAt(...args)),
  ).toEqual([Infinity, at + 300, Infinity, Infinity]);
});

it('a partition is reported before a gap, and ends the values that reach partitionTtlMs during it', async () => {
  const [other] = await cluster.add(1);
  const old = { at: clock.now() - 1_000 };
  freshness.opened(A);
  expect([freshness.report(), freshness.hasOutlived(old, 100)]).toEqual([
    { state: 'behind', lostAddresses: [] },
    false,
  ]);

  cluster.isolate(other);
  await cluster.pass(30_000, 1_000);
  const { address, port } = other.address;
  expect(freshness.report()).toMatchObject({ state: 'partitioned', lostAddresses: [`${address}:${port}`] });
  const since = { at: clock.now() - 100 };
  expect([100, 101, Infinity].map(ttlMs => freshness.hasOutlived(since, ttlMs))).toEqual([true, false, false]);

  clock.heal();
  await cluster.until(() => freshness.report().state === 'behind');
  const later = load();
  clock.advance(100);
  expect([since, later].map(each => freshness.hasOutlived(each, 100))).toEqual([true, false]);
});

/** The sequence number 1 expires after 618 ms of the spread, and 0 at its start. */
const entryOf = (at, sequence = 0, more = {}) => ({ since: { at, sequence }, ...more });

describe('with a crashTtlMs of a second', () => {
  let now, crashes;
  const expiryOf = ttlMs => new CrashExpiry({ now: () => now }, ttlMs);
  beforeEach(() => (crashes = expiryOf(1_000)));
  const crashAt = (...list) => list.forEach(at => [(now = at), crashes.record()]);
  const expiresAt = (at, ...args) => [at - 1, at].map(time => [(now = time), crashes.hasExpired(...args)][1]);

  it.each([
    ['an old entry by its place in the spread', [10_000], entryOf(0, 1), 10_619],
    ['a young entry at that age', [10_000], entryOf(9_900), 10_900],
    ['a slow load that long after its end', [10_000], entryOf(0, 0, { exposedAt: 9_900, loadMs: 50 }), 10_950],
    ['an entry by the first crash of a series', [10_000, 10_999], entryOf(10_001, 1), 11_001],
    ['an entry by the next series', [10_000, 11_000], entryOf(10_001, 1), 11_619],
    ['an entry by its own one of 16 series', times(16, i => 10_000 * (i + 1)), entryOf(10_001, 1), 20_619],
    ['an entry by the merged first two of 17 series', times(17, i => 10_000 * (i + 1)), entryOf(10_001, 1), 11_001],
  ])('a crash expires %s', (_, list, entry, at) => {
    crashAt(...list);
    expect([expiresAt(at, entry), expiresAt(at + 70, entry, 70), crashes.count]).toEqual([
      [false, true],
      [false, true],
      1,
    ]);
  });

  it('only values from before the crash that have that age are in doubt', () => {
    crashAt(10_000);
    now = 10_500;
    const entries = [entryOf(9_499), entryOf(9_500), entryOf(9_499, 0, { loadMs: 1 })];
    expect([entries.map(each => crashes.isDoubted(each)), crashes.doubtedBefore]).toEqual([
      [true, false, false],
      9_500,
    ]);
    now = 20_000;
    const later = entryOf(10_000);
    expect([crashes.isDoubted(later), crashes.hasExpired(later), crashes.doubtedBefore]).toEqual([
      false,
      false,
      10_000,
    ]);
  });

  it('another cache inherits only the values from before the crash, with the rest of their time', () => {
    crashAt(10_000);
    const [old, later] = [entryOf(9_000, 0, { loadMs: 5 }), entryOf(10_000)];
    expect([300, 3_000].map(ms => crashes.inheritedBy(expiryOf(ms), old).loadMs)).toEqual([705, 5]);
    expect([crashes.inheritedBy(expiryOf(300), later), crashes.inheritedBy(crashes, later)]).toEqual([
      undefined,
      later,
    ]);
  });
});

import { beforeEach, describe, expect, it } from 'vitest';
import { MAX_ORIGINS } from '../../../../../lib/engine/broadcast/stream/origin-table.js';
import { PositionTable } from '../../../../../lib/engine/broadcast/stream/position-table.js';
import { StreamPosition } from '../../../../../lib/engine/broadcast/stream/stream-position.js';

describe('a position', () => {
  let position;

  beforeEach(() => void (position = new StreamPosition('a', 1)));

  it('keeps its highest sequence with the earliest time known for it', () => {
    for (const [sequence, at] of [
      [5, 50],
      [4, 10],
      [5, 40],
      [5, 45],
    ])
      position.advance(sequence, at);
    expect(position).toMatchObject({ highest: 5, highestAt: 40 });
  });

  it('never lowers what has been evicted or has expired', () => {
    position.evict(5, 50);
    position.evict(4, 60);
    position.expire(3);
    expect(position).toMatchObject({ evicted: 5, evictedAt: 50, expired: 5 });
  });

  it('raises its baseline only, and stays exact', () => {
    const risen = [
      [0, false],
      [4, true],
      [4, false],
      [3, false],
    ].map(([sequence, isExact], at) => position.raiseBaseline(sequence, isExact, at));
    expect(risen).toEqual([true, true, false, false]);
    expect(position).toMatchObject({ baseline: 4, baselineAt: 1, isBaselineExact: true });
  });

  it('keeps its baseline within the lowest limit, whenever that was set', () => {
    position.limitBaseline(5);
    position.limitBaseline(7);
    expect(position.baseline).toBeUndefined();
    position.raiseBaseline(9, true, 0);
    expect(position.baseline).toBe(5);
    position.limitBaseline(8);
    position.limitBaseline(3);
    expect(position.baseline).toBe(3);
  });

  it('knows what was emitted by a time from its baseline, its evictions and its highest sequence', () => {
    position.raiseBaseline(2, true, 20);
    position.evict(5, 50);
    position.advance(9, 90);
    expect([19, 20, 49, 50, 89, 90].map(time => position.emittedBy(time))).toEqual([0, 2, 2, 5, 5, 9]);
  });
});

describe('the table of positions', () => {
  let table;

  beforeEach(() => void (table = new PositionTable()));

  it('keeps a position until another boot replaces it', () => {
    const position = table.obtain('a', 1);
    expect(table.obtain('a', 1)).toBe(position);
    expect([table.obtain('a', 2).boot, table.get('a').boot, table.size]).toEqual([2, 2, 1]);
  });

  it('lists each change once, and calls its watcher for the first', () => {
    const calls = [];
    const [a, b] = ['a', 'b'].map(id => table.obtain(id, 1));
    table.watch(now => calls.push(now));
    [a, b, a].forEach((position, now) => table.markChanged(position, now));
    expect(table.takeChanged()).toEqual([a, b]);
    table.markChanged(a, 9);
    expect([table.takeChanged(), calls]).toEqual([[a], [0, 9]]);
  });

  it('reports no empty position, and forgets it when its origin is gone', () => {
    for (const id of ['present', 'gone']) table.obtain(id, 1);
    table.sweep(id => id === 'present');
    expect([table.reported(), table.get('gone'), table.size]).toEqual([[], undefined, 1]);
  });

  it('reports the latest 1,024 departed origins and keeps 4,096, counting from when each was last present', () => {
    for (let i = 1; i <= 4_100; i++) table.obtain(`${i}`, 1).advance(1, i);
    table.sweep(id => id === '1' || id === '2' || Number(id) > 100);
    for (let i = 101; i <= 4_100; i++) table.review(`${i}`, 0);
    table.sweep(id => id === '1' || id === '2');
    table.review('2', 9_000);
    table.sweep(id => id === '1');
    const reported = table.reported().map(({ id }) => Number(id));
    expect([reported.length, ...reported.slice(0, 3)]).toEqual([1_025, 1, 2, 4_100 - 1_022]);
    expect([table.size, table.get('5'), table.get('6')?.id]).toEqual([4_097, undefined, '6']);
  });

  it('takes no new origin when it is full, but a new boot', () => {
    for (let i = 0; i < MAX_ORIGINS + 4_096; i++) table.obtain(i, 1);
    expect([table.size, table.obtain('new', 1), table.obtain(0, 2).boot]).toEqual([MAX_ORIGINS + 4_096, undefined, 2]);
  });
});

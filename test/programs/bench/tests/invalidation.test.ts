import { describe, expect, it } from 'vitest';
import { poissonSchedule } from '../invalidation/schedule.js';
import { countLost, latenciesOf } from '../invalidation/drops.js';
import { invalidationCells } from '../invalidation/invalidation-table.js';
import { judge } from '../invalidation/targets.js';
import { idOf, keyOf } from '../invalidation/workload.js';

const contender = (...cpuMs: number[]) => ({
  runs: cpuMs.map(ms => ({ cpuMs: ms, p50Ms: ms })),
  lost: 0,
  warnings: 0,
});

describe('the invalidation benchmark', () => {
  const events = [0, 1, 2].map(id => ({ id, emitter: id, dueMs: 0 }));
  const reports = [
    { calledAtUs: [1_000, 0, 0], droppedAtUs: [9_000, 2_500, 3_100], cachedIds: [] },
    { calledAtUs: [0, 2_000, 0], droppedAtUs: [1_200, 0, 0], cachedIds: [] },
    { calledAtUs: [0, 0, 3_000], droppedAtUs: [1_700, 2_100, 0], cachedIds: [] },
  ];

  it('times an invalidation until the last of the other replicas has dropped the key', () => {
    expect(latenciesOf(events, reports)).toEqual([0.7, 0.5]);
  });

  it('counts an invalidation as lost if a replica has missed it or still holds the key', () => {
    expect(countLost(events, reports)).toBe(1);
    expect(countLost(events, [{ ...reports[0], cachedIds: [0, 2] }, ...reports.slice(1)])).toBe(2);
  });

  it("finds a key's id behind a cache's prefix", () => {
    expect(idOf(`bentocache:store:${keyOf(42)}`)).toBe(42);
  });

  const result = {
    contenders: { gwyh: contender(1, 4, 9), redis: contender(2, 4, 3) },
    hitsUs: [{ gwyh: 3, 'lru-cache': 2 }],
  };

  it('takes ratios run by run, and leaves out a contender that was not measured', () => {
    expect(invalidationCells([result]).map(([title, p50]) => `${title}: ${p50}`)).toEqual([
      'gwyh: 4 (1 to 9)',
      'Redis transport: 3 (2 to 4)',
      'gwyh / Redis transport: 1 (0.5 to 3)',
    ]);
  });

  it('judges the median ratio', () => {
    const missed = judge(result).filter(({ isMet }) => !isMet);
    expect(missed).toMatchObject([{ target: 'p50, gwyh / Redis transport', measured: 1 }]);
  });
});

it('a Poisson schedule has the given rate for each replica', () => {
  const events = poissonSchedule(2, 1_000, 20);
  expect(events.every(({ dueMs }) => dueMs < 20_000)).toBe(true);
  for (const replica of [0, 1]) {
    const count = events.filter(({ emitter }) => emitter === replica).length;
    // Seven standard deviations.
    expect(Math.abs(count - 20_000)).toBeLessThan(1_000);
  }
});

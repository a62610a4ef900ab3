import { describe, expect, it } from 'vitest';
import { judgeOverload } from '../overload/targets.js';
import { answersPerSecond, isNormalFrom } from '../overload/timeline.js';

/** A hundred requests a second for 10 s. */
const requestsOf = latencyOf => Array.from({ length: 1_000 }, (_, i) => ({ dueMs: 10 * i, latencyMs: latencyOf(i) }));

describe('answersPerSecond()', () => {
  it.each([
    ['replies at the timeout', () => 2_000, 100],
    ['no later replies', () => 2_001, 0],
    ['no replies from the first half of the peak', i => (i < 400 ? 20 : Infinity), 0],
    ['no replies after the peak', i => (i >= 900 ? 1_000 : Infinity), 0],
  ])('counts %s', (_, latencyOf, expected) => {
    expect(answersPerSecond(requestsOf(latencyOf), 10_000)).toBe(expected);
  });
});

describe('isNormalFrom()', () => {
  it.each([
    { slow: 5, isNormal: true },
    { slow: 6, isNormal: false },
  ])('allows five slow requests in a hundred: %j', ({ slow, isNormal }) => {
    const requests = requestsOf(i => (i % 100 < slow ? 201 : 200));
    expect(isNormalFrom(requests, 0)).toBe(isNormal);
  });

  it('needs three good seconds in a row', () => {
    const requests = requestsOf(i => (i >= 300 && i < 400 ? Infinity : 20));
    const seconds = [0, 1, 2, 3, 4, 7, 8].filter(second => isNormalFrom(requests, 1_000 * second));
    expect(seconds).toEqual([0, 4, 7]);
  });
});

it.each([
  [2, { answersPerSecond: 113, recoverySeconds: 10 }, [true, true]],
  [2, { answersPerSecond: 112, recoverySeconds: 11 }, [false, false]],
  [5, { answersPerSecond: 150 }, [true, false]],
  [1, { answersPerSecond: 0 }, []],
])('at %d times the capacity, %j meets the targets: %j', (load, gwyh, met) => {
  const verdicts = judgeOverload({ rows: [{ name: 'peak', load, runs: [{ gwyh }] }] });
  expect(verdicts.map(({ isMet }) => isMet)).toEqual(met);
});

import { beforeEach, describe, expect, it } from 'vitest';
import {
  MIN_WINDOW_RATIO,
  Overload,
  OVERLOAD_MS,
  WINDOW_CUT,
  WINDOW_DOUBLING_MS,
} from '../../../../lib/engine/context/overload.js';

let overload: Overload;

beforeEach(() => {
  overload = new Overload();
});

describe('a node that keeps up', () => {
  it('advertises its full window', () => {
    for (let now = 0; now < 10_000; now++) overload.waited(OVERLOAD_MS - 1, now);
    expect(overload.windowRatio(10_000)).toBe(1);
    expect(overload.cuts).toBe(0);
  });
});

describe('a node whose timer is late', () => {
  it('keeps its full window, but is behind for a while', () => {
    overload.woke(10 * OVERLOAD_MS, 1_000);
    expect([overload.windowRatio(1_000), overload.isBehind(1_000)]).toEqual([1, true]);
    expect(overload.isBehind(1_000 + WINDOW_DOUBLING_MS)).toBe(false);
  });

  it.each([
    [OVERLOAD_MS - 1, 0],
    [OVERLOAD_MS, 500],
    [250, 500],
    [900, 1_800],
    [60_000, 3_000],
  ])('by %i ms is behind for %i ms', (lateMs, behindMs) => {
    overload.woke(lateMs, 100_000);
    expect(overload.isBehind(100_000 + Math.max(0, behindMs - 1))).toBe(behindMs > 0);
    expect(overload.isBehind(100_000 + behindMs)).toBe(false);
  });

  it('does not recover sooner because a short stall follows a long one', () => {
    overload.woke(1_000, 10_000);
    overload.woke(OVERLOAD_MS, 10_100);
    expect(overload.isBehind(11_999)).toBe(true);
  });
});

describe('an overloaded node', () => {
  it('cuts its window in proportion to the delay', () => {
    overload.waited(OVERLOAD_MS * 1.25, 1_000);
    expect(overload.windowRatio(1_000)).toBe(0.8);
  });

  it('cuts at most half at a time', () => {
    overload.waited(10_000, 100_000);
    expect(overload.windowRatio(100_000)).toBe(WINDOW_CUT);
  });

  it('waits for the last cut to take effect', () => {
    for (let now = 1_000; now < 1_100; now++) overload.waited(100, now);
    expect(overload.windowRatio(1_099)).toBe(WINDOW_CUT);
    overload.waited(100, 1_100);
    expect(overload.windowRatio(1_100)).toBeLessThan(WINDOW_CUT);
    expect(overload.cuts).toBe(2);
  });

  it('keeps a min window', () => {
    for (let now = 0; now < 10_000; now += 100) overload.waited(100, now);
    expect(overload.windowRatio(9_900)).toBe(MIN_WINDOW_RATIO);
  });

  it('does not grow its window during the overload', () => {
    overload.waited(1_000, 1_000);
    for (let now = 1_000; now < 1_900; now += 100) overload.waited(1_000, now);
    expect(overload.windowRatio(1_800)).toBe(WINDOW_CUT);
  });

  it('doubles its window until it has recovered', () => {
    for (let now = 0; now < 10_000; now += 100) overload.waited(100, now);
    expect(overload.windowRatio(9_900 + WINDOW_DOUBLING_MS)).toBe(2 * MIN_WINDOW_RATIO);
    expect(overload.windowRatio(9_900 + 4 * WINDOW_DOUBLING_MS)).toBe(1);
    expect(overload.windowRatio(1e9)).toBe(1);
  });
});

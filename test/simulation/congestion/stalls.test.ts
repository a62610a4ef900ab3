import { describe, expect, it } from 'vitest';
import { randomStalls, startStallingPair, type Stalls } from './stalling-pair.js';
import { ENDS, stallsAt, testStallsOnFreeLink } from './stalls-suite.js';

const SEEDS = [1, 2, 3];

testStallsOnFreeLink([1]);

describe.each(ENDS)('stalled end: %s', end => {
  it.each(SEEDS)('the first rate is that of a node without stalls: seed %i', async seed => {
    const stalls = stallsAt(end, randomStalls(seed, 5, 120), randomStalls(seed + 100, 5, 120));
    const pairs = [startStallingPair({ seed, latencyMs: 1 }), startStallingPair({ seed, latencyMs: 1, ...stalls })];
    for (const pair of pairs) {
      pair.emit(4_000, 200, 4_000, 5_000);
      await pair.runUntil(6_000);
    }
    expect(pairs[1].rates[0]).toBe(pairs[0].rates[0]);
  });

  it.each([20, 60, 300, 1_500, 2_500])('one stall of %i ms does not end start-up', async stallMs => {
    for (const from of [4_010, 4_035, 4_060, 4_085]) {
      const stall: Stalls = [[from, from + stallMs]];
      const pair = startStallingPair({ seed: 1, latencyMs: 10, ...stallsAt(end, stall, stall) });
      pair.emit(8_000, 2, 4_000, 4_200);
      pair.emit(8_000, 2, from + stallMs + 200, from + stallMs + 700);
      await pair.runUntil(from + stallMs + 1_000);
      expect(pair.delaysMs).toHaveLength(pair.emitted);
      expect(pair.rates.at(-1)).toBeGreaterThan(4_000_000);
      expect(pair.delaysMs.at(-1)).toBeLessThan(15);
    }
  });
});

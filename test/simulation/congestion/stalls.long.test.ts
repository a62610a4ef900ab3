import { describe, expect, it } from 'vitest';
import { eachCase } from '../../support/release-cases.js';
import { randomStalls, startStallingPair, type Stalls } from './stalling-pair.js';

const SEEDS = [1, 2, 3];
const ENDS = ['emitter', 'listener', 'both'] as const;

function stallsAt(end: (typeof ENDS)[number], ofEmitter: Stalls, ofListener: Stalls) {
  return { emitterStalls: end === 'listener' ? [] : ofEmitter, listenerStalls: end === 'emitter' ? [] : ofListener };
}

const median = (values: number[]) => values.toSorted((a, b) => a - b)[values.length >> 1];

describe.each(ENDS)('stalled end: %s', end => {
  const loads = [
    { bytes: 4_000, intervalMs: 20, runMs: 10, stallMs: 90, latencyMs: 0.1 },
    { bytes: 500, intervalMs: 4, runMs: 10, stallMs: 90, latencyMs: 0.1 },
    { bytes: 20_000, intervalMs: 50, runMs: 20, stallMs: 60, latencyMs: 0.5 },
    { bytes: 4_000, intervalMs: 5, runMs: 5, stallMs: 20, latencyMs: 0.1 },
    { bytes: 4_000, intervalMs: 20, runMs: 10, stallMs: 90, latencyMs: 20 },
  ];
  const cases = seeds => loads.flatMap(load => seeds.map(seed => ({ ...load, seed })));
  eachCase(cases(SEEDS.slice(0, 1)), cases(SEEDS.slice(1)))(
    'stalls of $stallMs ms leave the rate alone: $bytes bytes every $intervalMs ms, $latencyMs ms away, seed $seed',
    async ({ bytes, intervalMs, runMs, stallMs, latencyMs, seed }) => {
      const stalls = stallsAt(end, randomStalls(seed, runMs, stallMs), randomStalls(seed + 100, runMs, stallMs));
      const pair = startStallingPair({ seed, latencyMs, ...stalls });
      pair.emit(bytes, intervalMs, 4_000, 10_000);
      await pair.runUntil(12_000);
      expect(pair.delaysMs).toHaveLength(pair.emitted);
      expect(pair.rateCuts).toBe(0);
      expect(median(pair.delaysMs)).toBeLessThan(2 * median(pair.unavoidableMs) + 5);
      expect(pair.listener.metrics().overloads).toBe(0);
    },
  );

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

  it.each([
    { bytesPerMs: 125, bufferMs: 200 },
    { bytesPerMs: 500, bufferMs: 50 },
  ])(
    'a link of $bytesPerMs kB/s is not flooded, and is filled once the stalls end',
    { tags: ['release'] },
    async bottleneck => {
      const offered = [];
      // One seed's share of drops is anywhere from 4 to 30 %, so it takes this many for a steady mean.
      for (let seed = 1; seed <= 12; seed++) {
        const stalls = stallsAt(end, randomStalls(seed, 10, 90, 14_000), randomStalls(seed + 100, 10, 90, 14_000));
        const pair = startStallingPair({ seed, latencyMs: 10, bottleneck, ...stalls });
        pair.emit(4_000, 4_000 / (1.2 * bottleneck.bytesPerMs), 4_000, 20_000);
        await pair.runUntil(16_000);
        const deliveredBefore = pair.delaysMs.length;
        await pair.runUntil(20_000);
        const bytesPerMs = (4_000 * (pair.delaysMs.length - deliveredBefore)) / (20_000 - 16_000);
        expect(bytesPerMs).toBeGreaterThan(0.7 * bottleneck.bytesPerMs);
        offered.push(...pair.offered.filter(({ at }) => at >= 8_000 && at < 14_000));
      }
      // An emitter that stalls sends in bursts, which overflow the buffer although the link is then idle.
      const maxDropRatio = end === 'emitter' ? 0.35 : 0.15;
      expect(offered.filter(({ isDropped }) => isDropped).length / offered.length).toBeLessThan(maxDropRatio);
    },
  );
});

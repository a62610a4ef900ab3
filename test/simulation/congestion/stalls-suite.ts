import { describe, expect, it } from 'vitest';
import { randomStalls, startStallingPair, type Stalls } from './stalling-pair.js';

export const ENDS = ['emitter', 'listener', 'both'] as const;

export function stallsAt(end: (typeof ENDS)[number], ofEmitter: Stalls, ofListener: Stalls) {
  return { emitterStalls: end === 'listener' ? [] : ofEmitter, listenerStalls: end === 'emitter' ? [] : ofListener };
}

const median = (values: number[]) => values.toSorted((a, b) => a - b)[values.length >> 1];

export function testStallsOnFreeLink(seeds: number[]) {
  describe.each(ENDS)('stalled end: %s', end => {
    const loads = [
      { bytes: 4_000, intervalMs: 20, runMs: 10, stallMs: 90, latencyMs: 0.1 },
      { bytes: 500, intervalMs: 4, runMs: 10, stallMs: 90, latencyMs: 0.1 },
      { bytes: 20_000, intervalMs: 50, runMs: 20, stallMs: 60, latencyMs: 0.5 },
      { bytes: 4_000, intervalMs: 5, runMs: 5, stallMs: 20, latencyMs: 0.1 },
      { bytes: 4_000, intervalMs: 20, runMs: 10, stallMs: 90, latencyMs: 20 },
    ];
    const cases = loads.flatMap(load => seeds.map(seed => ({ ...load, seed })));
    it.each(cases)(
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
  });
}

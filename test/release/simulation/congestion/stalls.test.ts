import { describe, expect, it } from 'vitest';
import { randomStalls, startStallingPair } from '../../../simulation/congestion/stalling-pair.js';
import { ENDS, stallsAt, testStallsOnFreeLink } from '../../../simulation/congestion/stalls-suite.js';

testStallsOnFreeLink([2, 3]);

describe.each(ENDS)('stalled end: %s', end => {
  it.each([
    { bytesPerMs: 125, bufferMs: 200 },
    { bytesPerMs: 500, bufferMs: 50 },
  ])('a link of $bytesPerMs kB/s is not flooded, and is filled once the stalls end', async bottleneck => {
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
  });
});

import { describe, expect, it } from 'vitest';
import { startStallingPair } from './stalling-pair.js';

const FAST_BYTES_PER_MS = 1_250_000;
const EVENT_BYTES = 262_144;

describe('a link whose rate is far above the capacity of its path', () => {
  it.each([
    { bytesPerMs: 1_250, bufferMs: 100 },
    { bytesPerMs: 2_500, bufferMs: 50 },
  ])('stops overflowing the buffer, and speeds up again with the path: %o', async ({ bytesPerMs, bufferMs }) => {
    const bottleneck = { bytesPerMs: FAST_BYTES_PER_MS, bufferMs };
    const pair = startStallingPair({ seed: 1, latencyMs: 0.2, bottleneck });
    pair.emit(1_000_000, 80, 1_000, 2_000);
    await pair.runUntil(2_000);
    expect(pair.rates.at(-1) / 1_000).toBeGreaterThan(10 * bytesPerMs);

    bottleneck.bytesPerMs = bytesPerMs;
    pair.emit(EVENT_BYTES, EVENT_BYTES / bytesPerMs, 2_000, 12_000);
    await pair.runUntil(12_000);
    const offered = pair.offered.filter(({ at }) => at > 7_000);
    const dropped = offered.filter(({ isDropped }) => isDropped);
    expect(dropped.length / offered.length).toBeLessThan(0.02);

    bottleneck.bytesPerMs = FAST_BYTES_PER_MS;
    pair.emit(EVENT_BYTES, 100, 12_000, 17_000);
    await pair.runUntil(18_000);
    expect(pair.delaysMs).toHaveLength(pair.emitted);
    expect(pair.delaysMs.at(-1)).toBeLessThan(25);
  });

  it('stops overflowing a small buffer with a steady feed', async () => {
    const bottleneck = { bytesPerMs: FAST_BYTES_PER_MS, bufferMs: 20 };
    const pair = startStallingPair({ seed: 1, latencyMs: 0.2, bottleneck });
    pair.emit(1_000_000, 80, 1_000, 2_000);
    await pair.runUntil(2_000);

    bottleneck.bytesPerMs = 1_250;
    pair.emit(30_000, 24, 2_000, 12_000);
    await pair.runUntil(12_000);
    const offered = pair.offered.filter(({ at }) => at > 7_000);
    expect(offered.filter(({ isDropped }) => isDropped).length / offered.length).toBeLessThan(0.05);
  });
});

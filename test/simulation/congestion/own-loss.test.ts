import { describe, expect, it } from 'vitest';
import { run } from './bottleneck-run.js';

const PATH = { mbits: 10, latencyMs: 10, jitterMs: 0.2, warmUpMs: 5_000 };
const LIMITED_PATH = { ...PATH, bucketBytes: 64_000 };

describe.each([1, 2, 3])('a link that drops before it delays, seed %i', seed => {
  it.each([{}, { mbits: 1 }, { latencyMs: 0.1 }, { ours: [0, 40, 80, 120] }, { bucketBytes: undefined, bufferMs: 3 }])(
    'is filled, and drops little: %o',
    setting => {
      const { shares, loss } = run({ ...LIMITED_PATH, ...setting, seed });
      expect(shares.reduce((sum, share) => sum + share)).toBeGreaterThan(0.85);
      expect(loss).toBeLessThan(0.15);
    },
  );

  it('is still used if it also has random loss', () => {
    const { share, loss } = run({ ...LIMITED_PATH, loss: 0.05, seed });
    expect(share).toBeGreaterThan(0.6);
    expect(loss).toBeLessThan(0.1);
  });

  it('is shared with TCP', () => {
    const { shares } = run({ ...PATH, bufferMs: 8, tcps: [0], seed });
    expect(Math.min(...shares)).toBeGreaterThan(0.2);
  });
});

it.each([
  ['a short buffer', { mbits: 20, bufferMs: 2.6, lateTimers: 0.01 }],
  ['a rate limiter', { ...LIMITED_PATH, lateTimers: 0.3 }],
])('a sender whose timers are late uses most of a link with %s', (_, setting) => {
  const runs = [1, 2, 3, 4, 5, 6, 7, 8].map(seed => run({ ...setting, seed }));
  expect(runs.reduce((sum, { share }) => sum + share, 0) / runs.length).toBeGreaterThan(0.8);
  expect(Math.max(...runs.map(({ loss }) => loss))).toBeLessThan(0.1);
});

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

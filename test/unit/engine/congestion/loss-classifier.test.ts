import { describe, expect, it } from 'vitest';
import { LossClassifier, lossesExceed } from '../../../../lib/engine/congestion/loss-classifier.js';
import { SeededRandom } from '../../../../lib/testing/seeded-random.js';

function roundOf(sent, lost) {
  return { sent, settled: sent, missing: lost, lost, ms: 100, noiseMs: 0, arrivalRate: 1, isBacklogged: true };
}

/** Rounds of a hundred datagrams in 100 ms, each lost with this probability. Returns how often they were too many. */
function rounds(losses, count, loss, random, hasRoom = false) {
  let excessive = 0;
  for (let i = 0; i < count; i++) {
    let lost = 0;
    for (let j = 0; j < 100; j++) if (random.unit() < loss) lost++;
    if (!losses.areExcessive(roundOf(100, lost), hasRoom)) continue;
    excessive++;
    losses.excess.clear();
  }
  return excessive;
}

describe('losses', () => {
  it.each([0, 0.01, 0.1, 0.3])('at the background level are rarely excessive: %d', loss => {
    const random = new SeededRandom(1);
    const losses = new LossClassifier();
    rounds(losses, 50, loss, random, true);
    let probes = 0;
    for (let i = 0; i < 1_000; i++) {
      if (rounds(losses, 1, loss, random) === 0) continue;
      // The controller answers excess loss by measuring again.
      probes++;
      rounds(losses, 10, loss, random, true);
    }
    expect(probes).toBeLessThanOrEqual(4);
    expect(losses.ofPath).toBeGreaterThan(loss * 0.7 - 0.01);
    expect(losses.ofPath).toBeLessThanOrEqual(loss);
  });

  it.each([0, 0.1, 0.3])('that come on top of these are noticed within a second: %d', loss => {
    const random = new SeededRandom(2);
    const losses = new LossClassifier();
    rounds(losses, 50, loss, random, true);
    expect(rounds(losses, 10, loss + 0.15, random)).toBeGreaterThan(0);
  });

  it('that the sender may have caused do not count as background loss', () => {
    const losses = new LossClassifier();
    rounds(losses, 50, 0.3, new SeededRandom(3));
    expect(losses.ofPath).toBe(0);
  });

  it('in a small sample are inconclusive', () => {
    const losses = new LossClassifier();
    expect(losses.areExcessive(roundOf(10, 3), false)).toBe(false);
  });

  it('that end lower the background level', () => {
    const random = new SeededRandom(4);
    const losses = new LossClassifier();
    rounds(losses, 10, 0.3, random, true);
    expect(losses.ofPath).toBeGreaterThan(0.2);
    rounds(losses, 5, 0, random);
    expect(losses.ofPath).toBe(0);
  });
});

describe('whether losses are more than chance', () => {
  it('depends on how many datagrams there were', () => {
    expect(lossesExceed({ settled: 100, lost: 40 }, 0.3, 0)).toBe(false);
    expect(lossesExceed({ settled: 10_000, lost: 4_000 }, 0.3, 0)).toBe(true);
  });

  it('is sure at the first loss of a path that loses nothing', () => {
    expect(lossesExceed({ settled: 100, lost: 1 }, 0, 0)).toBe(true);
    expect(lossesExceed({ settled: 100, lost: 1 }, 0, 0.02)).toBe(false);
  });
});

import { describe, expect, it } from 'vitest';
import { LossClassifier, lossesExceed } from '../../../../lib/engine/congestion/loss-classifier.js';
import { LossSample } from '../../../../lib/engine/congestion/loss-sample.js';
import { RateProbe } from '../../../../lib/engine/congestion/rate-probe.js';
import { isEmpty, isFilling, isStanding, reorderedIn } from '../../../../lib/engine/congestion/round.js';
import { roundOf } from './rounds.js';

describe('a round', () => {
  it.each([
    [13.9, [true, false, false]],
    [14, [false, false, false]],
    [18.5, [false, false, false]],
    [18.6, [false, true, false]],
    [23, [false, true, false]],
    [23.1, [false, true, true]],
  ])('with 2 ms of noise and a delay of %d ms has a queue that is empty, filling, standing: %j', (queueMs, states) => {
    expect([isEmpty, isFilling, isStanding].map(is => is(roundOf({ queueMs, noiseMs: 2 })))).toEqual(states);
  });

  it('may miss the datagrams of four times its noise by reordering', () => {
    expect(reorderedIn(roundOf({ sent: 100, ms: 25, noiseMs: 2 }))).toBe(32);
  });
});

describe('a loss sample', () => {
  const rounds = [
    roundOf({ sent: 60, missing: 20, lost: 5, settled: 40, ms: 30, skippedMs: 10, arrivalRate: 100 }),
    roundOf({ sent: 40, missing: 5, lost: 10, settled: 50, ms: 20, arrivalRate: 50 }),
  ];

  it.each([false, true])('sums up its rounds, after it was cleared: %s', wasCleared => {
    const sample = new LossSample();
    if (wasCleared) {
      sample.add(rounds[0]);
      sample.clear();
    }
    for (const round of rounds) sample.add(round);
    expect(sample).toMatchObject({ sent: 100, missing: 25, lost: 15, settled: 90, ms: 50 });
    expect([sample.ratio, sample.arrivalRate]).toEqual([0.25, 4_000 / 40]);
    expect(sample.deviationAt(0.2)).toBeCloseTo(0.04, 9);
  });

  it.each([
    [-5, 0],
    [150, 1],
  ])('with %i of 100 missing has the ratio %i', (missing, ratio) => {
    const sample = new LossSample();
    sample.add(roundOf({ missing }));
    expect(sample.ratio).toBe(ratio);
  });
});

const sample = missing => ({ sent: 400, ms: 500, missing });

function lossAfter(rounds, { ofPath = 0, hasRoom = true } = {}) {
  const losses = Object.assign(new LossClassifier(), { ofPath });
  for (const round of rounds) losses.areExcessive(roundOf(round), hasRoom);
  return losses.ofPath;
}

describe('the background loss', () => {
  it.each([
    [[{ missing: 12 }], 0.12],
    [[{ missing: 11 }], 0],
    [[{ missing: 12, lost: 11 }], 0],
    [[{ missing: 11, lost: 12 }], 0],
    [[{ missing: 6 }, { missing: 6 }], 0.06],
    [[{ missing: 12 }, { missing: 30 }], 0.12],
    [[{ missing: 90 }], 0],
    [[{ sent: 200, ms: 500, missing: 2 }], 0.01],
    [[{ sent: 199, ms: 500, missing: 2 }], 0],
    [[{ sent: 200, ms: 499, missing: 2 }], 0],
    [[{ sent: 200, ms: 500, missing: 2, lost: 0 }], 0],
    [[{ missing: 12 }, { sent: 200, ms: 500, missing: 40 }], 0.2],
  ])('after the rounds %j through an empty buffer is %d', (rounds, loss) => {
    expect(lossAfter(rounds)).toBe(loss);
  });

  it('falls to two deviations above the loss of each full sample', () => {
    const options = { ofPath: 0.3, hasRoom: false };
    expect(lossAfter([sample(40)], options)).toBeCloseTo(0.1 + 2 * 0.015, 9);
    expect(lossAfter([sample(40), sample(0)], options)).toBe(0);
    expect(lossAfter([sample(160)], options)).toBe(0.3);
  });

  it('is at most a half', () => {
    const losses = new LossClassifier();
    losses.learn({ ratio: 0.7 });
    expect(losses.ofPath).toBe(0.5);
  });

  it.each([
    [50, 0.1, 0.2],
    [150, 0.1, 0.15],
    [150, 0.4, 0.3],
  ])('of 0.3 moves with %i datagrams that lose %d to %d', (sent, ratio, loss) => {
    const losses = Object.assign(new LossClassifier(), { ofPath: 0.3 });
    losses.lowerTowards({ sent, ratio });
    expect(losses.ofPath).toBeCloseTo(loss, 9);
  });
});

describe('loss is excessive', () => {
  const light = { isBacklogged: false };

  // Of 100 datagrams, 2 % and three deviations and two spare ones make 8.2. With 15 % tolerated, they make 33.1.
  it.each([
    [[{ missing: 8 }], false],
    [[{ missing: 9 }], true],
    [[{ missing: 9, isLimited: false }], true],
    [[{ missing: 9, lost: 2 }], false],
    [[{ missing: 9, lost: 3 }], true],
    [[{ missing: 90, lost: 0 }], true],
    [[{ missing: 24, noiseMs: 1 }], false],
    [[{ missing: 25, noiseMs: 1 }], true],
    [[{ missing: 7 }, { missing: 7 }], true],
    [[{ sent: 1_000, missing: 20 }, { missing: 9 }], true],
    [[{ missing: 50 }, {}], false],
    [[{ ...light, missing: 33 }], false],
    [[{ ...light, missing: 34 }], true],
    [[{ ...light, missing: 60, lost: 33 }], false],
    [[{ ...light, missing: 60, isLimited: false }], false],
    [[{ sent: 400 }, { ...light, missing: 60 }], false],
    [[{ sent: 400 }, ...Array(3).fill({ ...light, missing: 60 })], true],
  ])('after the rounds %j: %s', (rounds, isExcessive) => {
    const losses = new LossClassifier();
    expect(rounds.map(round => losses.areExcessive(roundOf(round), false)).at(-1)).toBe(isExcessive);
  });

  it('not in the one round after a cut', () => {
    const losses = new LossClassifier();
    losses.skipRound();
    expect([1, 2].map(() => losses.areExcessive(roundOf({ missing: 50 }), false))).toEqual([false, true]);
  });

  it('not together with the loss before a round with an empty buffer', () => {
    const losses = new LossClassifier();
    const results = [false, true, false].map(hasRoom => losses.areExcessive(roundOf({ missing: 7 }), hasRoom));
    expect(results).toEqual([false, false, false]);
  });

  it('in one round beyond five deviations', () => {
    expect([42, 43].map(lost => lossesExceed({ settled: 100, lost }, 0.2, 0.025))).toEqual([false, true]);
  });
});

const feed = (probe, ...rounds) => rounds.map(round => probe.onRound(roundOf(round))).at(-1);

describe('a rate probe', () => {
  /** The first round of a step is stale, so it may lose everything. */
  const STALE = { missing: 100 };

  function halved(loss = 0.3) {
    const probe = new RateProbe(1_000, loss, 0);
    feed(probe, STALE, { missing: 100 * loss }, STALE);
    return probe;
  }

  it('first sends a tenth less than gets through, and then half of what was delivered', () => {
    const probe = new RateProbe(800, 0.5, 0.2);
    expect(probe.rate).toBeCloseTo(900, 9);
    feed(probe, STALE, { missing: 50 });
    expect([probe.rate, probe.sample.sent]).toEqual([400, 0]);
  });

  it('keeps a rate at which losses can be counted', () => {
    expect(new RateProbe(5, 0.3, 0).rate).toBe(12);
  });

  // An arrival weighs ln(0.85 / 0.99) = -0.152, and a loss ln(0.15 / 0.01) = 2.71. A fall needs -3, and no fall 5.
  it.each([
    [{ sent: 19 }, 'unknown', 900],
    [{ sent: 20 }, 'congestion', 900],
    [{ sent: 20, noiseMs: 0.5 }, 'unknown', 900],
    [{ sent: 5, missing: 2 }, 'unknown', 900],
    [{ sent: 4, missing: 2 }, 'unknown', 500],
  ])('after the round %j finds the cause %s, at the rate %i', (round, cause, rate) => {
    const probe = new RateProbe(1_000, 0.3, 0);
    expect([feed(probe, STALE, round), probe.rate]).toEqual([cause, rate]);
  });

  it('needs more datagrams to see a small loss fall', () => {
    const causes = [70, 80].map(sent => feed(new RateProbe(1_000, 0.05, 0), STALE, { sent }));
    expect(causes).toEqual(['unknown', 'congestion']);
  });

  it('tests at half the rate for the loss that the first step has left', () => {
    const probe = new RateProbe(1_000, 0.3, 0);
    feed(probe, STALE, { sent: 1_000, missing: 80 }, STALE);
    expect([feed(probe, { sent: 30 }), feed(probe, { sent: 15 })]).toEqual(['unknown', 'congestion']);
  });

  it.each([
    [[{ missing: 30, ms: 1_500 }], 'path'],
    [[{ missing: 30, ms: 1_499 }], 'unknown'],
    [[{ sent: 40, missing: 12, ms: 5_000 }], 'path'],
    [[{ sent: 40, missing: 11, ms: 5_000 }], 'unknown'],
    [[{ missing: 51 }], 'congestion'],
    [[{ missing: 30, queueMs: 6 }], 'congestion'],
    [[{ missing: 30 }, { missing: 30, ms: 2_000, queueMs: 6 }], 'path'],
    [[{ sent: 20 }], 'congestion'],
    [[{ missing: 30 }, { sent: 60 }], 'congestion'],
  ])('at half the rate finds in the rounds %j the cause %s', (rounds, cause) => {
    expect(feed(halved(), ...rounds)).toBe(cause);
  });

  it('does not hold a queue of the first step against the second', () => {
    const probe = new RateProbe(1_000, 0.3, 0);
    expect(feed(probe, STALE, { missing: 30, queueMs: 20 }, STALE, { missing: 30, ms: 1_500 })).toBe('path');
  });
});

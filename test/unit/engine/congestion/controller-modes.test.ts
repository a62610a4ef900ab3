import { beforeEach, describe, expect, it } from 'vitest';
import { CongestionController, growth } from '../../../../lib/engine/congestion/congestion-controller.js';
import { CubicWindow, cubicReturnMs, cubicWindow } from '../../../../lib/engine/congestion/cubic.js';
import { roundOf } from './rounds.js';

let control, now;

function start(rate = 1_000) {
  control = new CongestionController();
  control.start(rate);
  now = 0;
}

beforeEach(() => start());

function rounds(count, round = {}) {
  for (let i = 0; i < count; i++) control.onRound(roundOf(round), (now += round.ms ?? 25));
}

const state = () => [control.mode, control.rate];
const near = rate => expect.closeTo(rate, 6);

/** Leaves start-up by a report timeout, so that no queue or cut is remembered. */
function steady(rate = 1_000) {
  control.onSilence(10, -100_000, 0);
  control.rate = rate;
}

/** A queue of 30 ms drains in 200 ms, so the drain may take 500 ms. */
function drain() {
  steady();
  rounds(2, { queueMs: 30, growthRatio: 0 });
}

function cubic() {
  drain();
  rounds(20, { queueMs: 30 });
}

/** The rate becomes 250 bytes per ms less than a loss has left. */
function queueProbe() {
  cubic();
  now += 10_000;
  rounds(1, { queueMs: 30, missing: 5 });
}

/** A probe finds that a loss of 20 % was congestion. */
function dropEarly(rate = 1_000) {
  steady();
  rounds(1, { missing: 20 });
  rounds(2);
  control.rate = rate;
}

/** The increase in the next round. */
function step(round = {}) {
  const { rate } = control;
  rounds(1, round);
  return control.rate - rate;
}

it.each([
  [100, 8 + 0.8 + 0.05],
  [1_000, 48 + 8 + 0.5],
  [10_000, 48 + 24 + 5],
])('a rate of %i bytes per ms grows by %d in a round', (rate, increase) => {
  expect(growth(rate)).toBeCloseTo(increase, 9);
});

describe('start-up', () => {
  it('begins with at least the min rate', () => {
    start(1);
    expect(control.rate).toBe(2.4);
  });

  it('tolerates a queue of 8 ms plus four times the noise, and only start-up ends a round early', () => {
    expect([12, 12.1].map(ms => control.isQueueTooLong(ms, 1))).toEqual([false, true]);
    steady();
    expect(control.isQueueTooLong(100, 0)).toBe(false);
  });

  it.each([
    [30, 16, 'drain'],
    [30, 15, 'start'],
    [29, 16, 'start'],
  ])('with %i datagrams of which %i are missing leads to the mode %s', (sent, missing, mode) => {
    rounds(1, { sent, missing, lost: 0, arrivalRate: 500 });
    expect(control.mode).toBe(mode);
  });

  it.each([
    [124, 'rate_probe'],
    [125, 'start'],
  ])('with excess loss, no rate sample and %i of 1,000 bytes per ms arriving leads to %s', (arrivalRate, mode) => {
    rounds(1, { missing: 20, arrivalRate, isRateSample: false });
    expect(control.mode).toBe(mode);
  });

  it.each([
    [1_249, 'rate_probe'],
    [1_250, 'start'],
  ])('with excess loss and an arrival rate that goes from 1,000 to %i leads to %s', (arrivalRate, mode) => {
    rounds(1);
    rounds(1, { missing: 20, arrivalRate });
    expect(control.mode).toBe(mode);
  });

  it.each([
    [[1_000, 1_000, 1_000, 1_300, 1_300, 1_300], true, 'start'],
    [[1_000, 500, 700, 900], true, 'drain'],
    [[1_000, 1_000, 1_000, 1_000], false, 'start'],
  ])('with the arrival rates %j, as samples (%s), leads to %s', (rates, isRateSample, mode) => {
    for (const arrivalRate of rates) rounds(1, { arrivalRate, isRateSample });
    expect(control.mode).toBe(mode);
  });

  it('goes on at its old rate if the loss that has interrupted it stays at any rate', () => {
    rounds(1);
    rounds(5, { missing: 20, ms: 1_000 });
    expect(state()).toEqual(['start', near(2_000)]);
    expect([control.pathLoss, control.dropsEarly]).toEqual([0.2, false]);
  });

  it.each([
    [{}, 'start'],
    [{ isLimited: false }, 'steady'],
    [{ arrivalRate: 400 }, 'steady'],
    [{ queueMs: 6 }, 'drain'],
    [{ missing: 3 }, 'steady'],
    [{ ms: 400 }, 'steady'],
  ])('that a delay of 100 ms has ended is followed, after the round %j, by the mode %s', (round, mode) => {
    rounds(1, { queueMs: 100 });
    rounds(1, round);
    expect([control.mode, control.hasHeadroom]).toEqual([mode, mode === 'start']);
  });

  it('resumes at no less than half the rate at which a stall has ended it', () => {
    rounds(1, { queueMs: 100, arrivalRate: 100 });
    rounds(1, { arrivalRate: 100 });
    expect(state()).toEqual(['start', near(2 * 500)]);
  });

  it('that is repeated does not compare its arrivals with those of the last one', () => {
    rounds(3);
    control.onIdle(5_000, now);
    rounds(3);
    expect(control.mode).toBe('start');
  });
});

describe('steady growth', () => {
  it('doubles every eight rounds without a queue, five times at most', () => {
    steady();
    const factors = Array.from({ length: 56 }, () => ((control.rate = 1_000), Math.round(step() / growth(1_000))));
    expect([6, 7, 14, 15, 39, 55].map(index => factors[index])).toEqual([1, 2, 2, 4, 32, 32]);
  });

  it.each([
    [11, 1],
    [7, 2],
  ])('goes on after a queue of %i ms with %i steps in a round', (queueMs, steps) => {
    steady();
    rounds(14);
    rounds(1, { queueMs });
    rounds(3, { queueMs: 7 });
    control.rate = 1_000;
    expect(step()).toBeCloseTo(steps * growth(1_000), 6);
  });

  it.each([
    [{}, 4],
    [{ isRateSample: false }, 1],
    [{ missing: 1 }, 1],
  ])('counts a long round %j as %i', (round, steps) => {
    steady();
    expect(step({ ms: 100, ...round })).toBeCloseTo(steps * growth(1_000), 6);
  });

  it('shows headroom after 24 rounds without a queue', () => {
    drain();
    rounds(1 + 23);
    expect(control.hasHeadroom).toBe(false);
    rounds(1);
    expect(control.hasHeadroom).toBe(true);
  });

  it.each([
    [0, 0.02],
    [3, 0.01],
  ])('on a path that drops early, with %i losses in the eighth round, is %d of the rate', (missing, ratio) => {
    dropEarly();
    rounds(7);
    control.rate = 1_000;
    expect(step({ missing })).toBeCloseTo(1_000 * ratio, 6);
  });

  it('is not cut by a queue while the rate is unused', () => {
    steady();
    rounds(3, { queueMs: 30, isLimited: false });
    expect(state()).toEqual(['steady', near(1_000)]);
  });

  it('needs two new rounds with a queue for the next cut', () => {
    drain();
    rounds(1);
    rounds(1, { queueMs: 30 });
    expect(control.mode).toBe('steady');
  });
});

describe('loss on a path with a buffer', () => {
  it.each([
    ['that was empty for two rounds', 1, 0, {}, 0.2],
    ['that has only just emptied', 0, 0, {}, 0],
    ['that was last seen 5 s ago', 1, 5_000, {}, 0],
    ['in a round that is no rate sample', 1, 0, { isRateSample: false }, 0],
  ])('%s gives a background loss', (_, emptyRounds, laterMs, round, pathLoss) => {
    steady();
    rounds(1, { queueMs: 30 });
    rounds(emptyRounds);
    now += laterMs;
    rounds(1, { missing: 20, ...round });
    expect([control.pathLoss, control.mode]).toEqual([pathLoss, pathLoss > 0 ? 'steady' : 'rate_probe']);
  });

  describe('of 20 %', () => {
    beforeEach(() => {
      steady();
      rounds(1, { queueMs: 30 });
      rounds(1);
      rounds(1, { missing: 20 });
      control.rate = 1_000;
    });

    it('is added to the arrival rate at a cut', () => {
      rounds(2, { queueMs: 30, arrivalRate: 600, missing: 20 });
      expect(state()).toEqual(['drain', near((0.85 * 600) / 0.8)]);
    });

    it('is added to the rate to which an overflow lowers an unused one', () => {
      rounds(1, { queueMs: 30, arrivalRate: 600, missing: 45, isLimited: false, isBacklogged: false });
      expect(state()).toEqual(['steady', near(600 / 0.8)]);
    });

    it('makes a long round count once', () => {
      expect(step({ ms: 100 })).toBeCloseTo(growth(1_000), 6);
    });

    it('is lowered by a probe that sees less', () => {
      rounds(1, { missing: 60, arrivalRate: 500, queueMs: 7 });
      rounds(2, { sent: 50 });
      expect([control.mode, control.pathLoss]).toEqual(['steady', 0.1]);
    });
  });
});

describe('a rate probe', () => {
  it.each([
    [700, 0.9 * 700],
    [900, 0.9 * 800],
  ])('after a loss of 20 in 100 and arrivals at %i begins at %d', (arrivalRate, rate) => {
    steady();
    rounds(1, { missing: 20, arrivalRate });
    expect(state()).toEqual(['rate_probe', near(rate)]);
    expect(control.hasHeadroom).toBe(false);
  });

  it('is left out on an overloaded path, whose rate just falls', () => {
    steady(50);
    rounds(1, { missing: 60, arrivalRate: 20 });
    expect(state()).toEqual(['steady', near(18)]);
  });

  it('is left out below 48 bytes per ms', () => {
    steady(47);
    rounds(1, { missing: 20, arrivalRate: 40, growthRatio: 0 });
    expect(state()).toEqual(['steady', near(47)]);
  });

  it.each([
    [{ missing: 90, isRateSample: false }, 'start'],
    [{ missing: 80, isRateSample: false }, 'rate_probe'],
    [{ missing: 20, arrivalRate: 120 }, 'start'],
  ])('gives way to start-up only after an outage: %j leads to %s', (round, mode) => {
    steady();
    rounds(1, round);
    expect(state()).toEqual([mode, near(mode === 'start' ? 125 : 180)]);
  });

  it('does not restore the rate for loss that follows congestion', () => {
    dropEarly();
    rounds(5, { missing: 20, ms: 1_000 });
    expect(state()).toEqual(['steady', near(400)]);
    expect([control.pathLoss, control.dropsEarly]).toEqual([0.2, true]);
  });

  it.each([
    ['a standing queue', () => rounds(1, { queueMs: 30 })],
    ['an idle time', () => control.onIdle(5_000, now)],
  ])('shows a path that drops early, until %s', (_, end) => {
    dropEarly();
    expect(control.dropsEarly).toBe(true);
    end();
    expect(control.dropsEarly).toBe(false);
  });
});

describe('a drain', () => {
  it.each([
    [30, 'cubic', 1_000],
    [10, 'steady', 850],
  ])('that leaves a queue of %i ms after twice its time and four rounds leads to %s', (queueMs, mode, rate) => {
    drain();
    rounds(1, { queueMs, ms: 499 });
    expect(state()).toEqual(['drain', near(850)]);
    rounds(1, { queueMs, ms: 2 });
    expect(state()).toEqual([mode, near(rate)]);
  });

  it('repeats start-up after an outage', () => {
    drain();
    rounds(1, { missing: 90, arrivalRate: 100 });
    expect(state()).toEqual(['start', near(850 / 8)]);
  });

  it.each([
    [40, 'drain'],
    [60, 'rate_probe'],
  ])('that loses %i in 100 leads to %s, but not in its first round', (missing, mode) => {
    drain();
    rounds(1, { queueMs: 30, missing });
    expect(control.mode).toBe('drain');
    rounds(1, { queueMs: 30, missing });
    expect(control.mode).toBe(mode);
  });

  it.each([
    [[{ arrivalRate: 400 }], 0.85 * 400],
    [[{ arrivalRate: 600 }], 0.85 * 850],
    [[{ arrivalRate: 400, isRateSample: false }], 0.85 * 850],
    [[{ arrivalRate: 600 }, { arrivalRate: 400 }], 0.85 * 850],
  ])('after a limited cut and the rounds %j has the rate %d', (later, rate) => {
    steady();
    for (const round of [{}, { arrivalRate: 400 }, ...later]) rounds(1, { queueMs: 30, ...round });
    expect(state()).toEqual(['drain', near(rate)]);
  });

  it('after a full cut is not cut again', () => {
    drain();
    rounds(1, { queueMs: 30, arrivalRate: 400 });
    expect(state()).toEqual(['drain', near(850)]);
  });

  it.each([
    [{ arrivalRate: 900 }, 0.85],
    [{ arrivalRate: 990 }, 0.95],
    [{ arrivalRate: 900, noiseMs: 2 }, 0.95],
    [{ arrivalRate: 900, missing: 3 }, 0.95],
  ])('that follows one at 1,000 with the round %j ends at %d of the arrival rate', (round, ratio) => {
    drain();
    rounds(1);
    control.rate = 1_000;
    rounds(1, { queueMs: 11 + 4 * (round.noiseMs ?? 0), noiseMs: round.noiseMs ?? 0 });
    rounds(1, { queueMs: 30, ...round });
    control.onPause();
    expect(state()).toEqual(['steady', near(ratio * round.arrivalRate)]);
  });
});

describe('CUBIC mode', () => {
  it('grows by 15 % in a round until the first loss, unless the rate is unused', () => {
    cubic();
    rounds(1, { queueMs: 30, isLimited: false });
    expect(state()).toEqual(['cubic', near(1_000)]);
    rounds(1, { queueMs: 30 });
    expect(state()).toEqual(['cubic', near(1_150)]);
  });

  it('probes the queue only after a loss, and only every 10 s', () => {
    cubic();
    rounds(1, { queueMs: 30, missing: 5, ms: 9_000 });
    expect(state()).toEqual(['cubic', near(700)]);
    rounds(1, { queueMs: 30, ms: 2_000 });
    expect(control.mode).toBe('cubic');
  });

  it('probes at a quarter of the rate for a round trip and 64 ms, and takes the next losses for old ones', () => {
    queueProbe();
    rounds(1, { queueMs: 30, ms: 73 });
    expect(state()).toEqual(['queue_probe', near(250)]);
    rounds(1, { queueMs: 30, ms: 1 });
    expect(state()).toEqual(['cubic', near(1_000)]);
    rounds(1, { queueMs: 30, missing: 5 });
    expect(control.rate).toBeGreaterThanOrEqual(700);
    rounds(1, { queueMs: 30, missing: 5, ms: 100 });
    expect(control.mode).toBe('cubic');
  });

  it('ends as soon as a probe empties the queue', () => {
    queueProbe();
    rounds(1);
    expect(state()).toEqual(['steady', near(1_000)]);
  });
});

describe('a pause', () => {
  it.each([
    ['start-up', () => {}, 'start', 1_000, true],
    ['a drain', drain, 'steady', 950, true],
    ['CUBIC mode', cubic, 'steady', 1_000, true],
    ['a queue probe', queueProbe, 'steady', 1_000, true],
    ['a rate probe', () => [steady(), rounds(1, { missing: 20 })], 'rate_probe', 720, false],
  ])('ends each mode that waits for a queue, and restores its rate: %s', (_, prepare, mode, rate, hasHeadroom) => {
    prepare();
    control.onPause();
    expect(state()).toEqual([mode, near(rate)]);
    expect(control.hasHeadroom).toBe(hasHeadroom);
  });

  it.each([
    [8_000, 4_999, 'drain', 8_000],
    [8_000, 10_000, 'start', 2_000],
    [8_000, 60_000, 'start', 1_000],
    [500, 10_000, 'start', 500],
  ])('at the rate %i, of %i ms, leads to %s at %i', (before, idleMs, mode, rate) => {
    drain();
    control.rate = before;
    control.onIdle(idleMs, now);
    expect(state()).toEqual([mode, near(rate)]);
    expect(control.hasHeadroom).toBe(mode === 'start');
  });
});

const timeOut = count => Array.from({ length: count }, () => control.onSilence(10, 0, (now += 10_000)));

describe('report timeouts', () => {
  it.each([
    ['start', () => {}],
    ['steady', steady],
  ])('that a stall has caused are all undone, once, in the mode %s', (mode, prepare) => {
    prepare();
    control.onSilenceEnded(1_000_000);
    control.rate = 1_000;
    timeOut(2);
    expect(state()).toEqual(['steady', near(250)]);
    expect([control.onSilenceEnded(999), control.onSilenceEnded(999)]).toEqual([true, false]);
    expect(state()).toEqual([mode, near(1_000)]);
  });

  it.each([
    [1_000, 2, 'steady', 250],
    [1_000, 4, 'start', 125],
    [64_000, 7, 'start', 1_000],
  ])('of an outage, at the rate %i and %i times, lead to %s at %i', (before, count, mode, rate) => {
    control.rate = before;
    timeOut(count);
    expect(control.onSilenceEnded(1_000)).toBe(mode === 'start');
    expect(state()).toEqual([mode, near(rate)]);
  });

  it('count anew after an idle time', () => {
    timeOut(1);
    control.onIdle(5_000, 20_000);
    control.onSilence(10, 0, 20_999);
    expect([control.onSilenceEnded(0), control.rate]).toEqual([false, 500]);
  });
});

describe('a CUBIC window', () => {
  const PLENTY = 1e9;
  let window;
  const round = (at, { arrived = PLENTY, hasLost = false } = {}) => window.onRound(100, arrived, hasLost, at);

  beforeEach(() => {
    window = new CubicWindow();
    window.begin(1_000_000, 1_000);
  });

  it('takes the losses within a round trip and 25 ms for one event', () => {
    expect(window.bytes).toBe(1_000_000);
    expect([1_125, 1_126, 1_251, 1_252].map(at => round(at, { hasLost: true }))).toEqual([false, true, false, true]);
  });

  it('stays within 15 % of what arrives, also for the next loss', () => {
    round(1_100, { arrived: 100_000 });
    expect(window.bytes).toBeCloseTo(115_000, 3);
    round(1_200, { arrived: 100_000, hasLost: true });
    expect(window.bytes).toBeCloseTo(0.7 * 115_000, 3);
  });

  it('does not follow the arrivals below what the last loss has left', () => {
    round(1_200, { hasLost: true });
    round(1_201, { arrived: 1_000 });
    expect(window.bytes).toBeCloseTo(0.7 * 850_000, 3);
  });

  it('keeps two segments', () => {
    window.begin(3_000, 0);
    round(1_200, { arrived: 0, hasLost: true });
    expect(window.bytes).toBe(2_920);
  });

  it('aims below its size at a loss that comes sooner than the last, and grows by half at most', () => {
    round(1_200, { hasLost: true });
    round(1_400, { hasLost: true });
    const plateau = 0.85 * 700_000;
    round(1_401);
    expect(window.bytes).toBeCloseTo(490_000, 3);
    round(1_400 + 12_000);
    expect(window.bytes).toBeCloseTo(735_000, 3);
    for (let i = 0; i < 9; i++) round(1_400 + 30_000);
    expect(window.bytes).toBeCloseTo(cubicWindow(plateau, cubicReturnMs(plateau), 30_000), 3);
  });

  it('forgets its losses when it begins again', () => {
    round(1_200, { hasLost: true });
    window.begin(10_000, 2_000);
    round(2_001);
    expect(window.bytes).toBeCloseTo(11_500, 3);
  });
});

describe('a cut', () => {
  it.each([
    [{ missing: 90, arrivalRate: 100 }, 'start', 125],
    [{ missing: 90, arrivalRate: 100, queueMs: 9 }, 'drain', 85],
  ])('in start-up is an outage only without a queue: %j leads to %s at %i', (round, mode, rate) => {
    rounds(1, round);
    expect(state()).toEqual([mode, near(rate)]);
  });

  it('is not followed by start-up because little arrives without loss', () => {
    drain();
    rounds(1, { arrivalRate: 50 });
    expect(state()).toEqual(['steady', near(950)]);
  });

  it('does not go below the min rate', () => {
    rounds(1, { queueMs: 30, arrivalRate: 1, missing: 40 });
    expect(control.rate).toBe(2.4);
  });

  it('is not limited by an earlier round that was no rate sample', () => {
    steady();
    rounds(1, { queueMs: 30, isRateSample: false });
    rounds(1, { queueMs: 30, arrivalRate: 400 });
    expect(state()).toEqual(['drain', near(0.85 * 400)]);
  });

  it('lets growth begin with single steps again', () => {
    steady();
    rounds(16);
    rounds(1, { queueMs: 30, missing: 3 });
    rounds(1);
    control.rate = 1_000;
    expect(step()).toBeCloseTo(growth(1_000), 6);
  });

  it('is not compared with one from before an idle time', () => {
    drain();
    control.onIdle(5_000, now);
    rounds(1, { isLimited: false });
    rounds(1, { queueMs: 30, arrivalRate: 500 });
    control.onPause();
    expect(control.rate).toBeCloseTo(0.95 * 500, 6);
  });
});

describe('on a path that drops early and loses 20 % anyway', () => {
  beforeEach(() => {
    dropEarly();
    rounds(5, { missing: 20, ms: 1_000 });
  });

  it.each([
    [40, 20],
    [20, 10],
  ])('the eighth round of %i datagrams grows by %i from 1,000', (sent, increase) => {
    rounds(7, { sent, missing: sent / 5 });
    control.rate = 1_000;
    expect(step({ sent, missing: sent / 5 })).toBeCloseTo(increase, 6);
  });

  it('a cut without a rate sample goes by the share that is missing beyond that', () => {
    control.rate = 1_000;
    rounds(1, { queueMs: 30, missing: 48, isRateSample: false });
    expect(state()).toEqual(['drain', near((0.85 * 520) / 0.8)]);
  });

  it('a cut without further loss is limited by the last arrivals, with that loss added', () => {
    control.rate = 1_000;
    rounds(1, { queueMs: 30, missing: 20, arrivalRate: 800 });
    rounds(1, { queueMs: 30, missing: 20, arrivalRate: 200 });
    expect(state()).toEqual(['drain', near(0.85 * 850)]);
  });

  it('a probe does not restore the rate when yet more loss stays', () => {
    rounds(1, { queueMs: 30, missing: 20 });
    control.rate = 1_000;
    rounds(5, { sent: 1_000, missing: 400, ms: 2_500, queueMs: 0, isRateSample: false });
    expect([...state(), control.pathLoss]).toEqual(['steady', near(300), 0.4]);
  });
});

import { beforeEach, describe, expect, it } from 'vitest';
import {
  AFTER_DRAIN_RATIO,
  CongestionController,
  DRAIN_RATIO,
  growth,
  IDLE_HALVING_MS,
  MIN_ARRIVAL_RATIO,
  MIN_RATE,
  NO_REPORT_MS,
  OUTAGE_RATIO,
  OVERFLOW_SAMPLE,
} from '../../../../lib/engine/congestion/congestion-controller.js';
import { MIN_PROBED_RATE, TRIMMED_RATIO } from '../../../../lib/engine/congestion/rate-probe.js';
import { EMPTY_QUEUE_MS, QUEUE_MS, type Round } from '../../../../lib/engine/congestion/round.js';

const QUIET: Round = {
  ms: 25,
  skippedMs: 0,
  roundTripMs: 10,
  queueMs: 0,
  noiseMs: 0,
  arrivalRate: 1_000,
  sent: 30,
  missing: 0,
  lost: 0,
  settled: 30,
  isLimited: true,
  isBacklogged: true,
  isRateSample: true,
  growthRatio: 1,
};

let control: CongestionController;
let now: number;

/** One round after the other. */
function rounds(count: number, round: Partial<Round> = {}): void {
  for (let i = 0; i < count; i++) control.onRound({ ...QUIET, ...round }, (now += 25));
}

beforeEach(() => {
  control = new CongestionController();
  control.start(100);
  now = 0;
});

/** A link that has found 1,000 bytes per ms and is steady. */
function steady(): void {
  rounds(1, { queueMs: 20, missing: 1 });
  rounds(1);
  control.rate = 1_000;
}

it.each([
  [79, 0, 1],
  [80, 0, 2],
  [1_000, 0, 4],
  [1_000, EMPTY_QUEUE_MS, 1],
])('a round of %i ms with a round trip of 40 and a queue of %i raises the rate by %i steps', (ms, queueMs, steps) => {
  steady();
  control.rate = 10;
  rounds(1, { ms, queueMs, roundTripMs: 40 });
  expect(control.rate).toBeCloseTo(10 + steps * growth(10), 6);
});

describe('start-up', () => {
  it('doubles the rate while more and more arrives', () => {
    for (let rate = 100; rate <= 800; rate *= 2) {
      expect(control.rate).toBe(rate);
      rounds(1, { arrivalRate: rate });
    }
  });

  it('does not when there was not that much to send', () => {
    rounds(5, { isLimited: false });
    expect(control.rate).toBe(100);
  });

  it('ends when a queue grows, at less than what arrives', () => {
    rounds(3, { arrivalRate: 300 });
    rounds(1, { arrivalRate: 500, queueMs: 9 });
    expect(control.mode).toBe('drain');
    expect(control.rate).toBeCloseTo(DRAIN_RATIO * 500, 6);
  });

  it('resumes when the delay that ended it falls faster than a queue drains', () => {
    rounds(2, { arrivalRate: 150 });
    const { rate } = control;
    rounds(1, { arrivalRate: 50, queueMs: 40 });
    rounds(1, { arrivalRate: 50 });
    expect([control.mode, control.rate]).toEqual(['start', rate]);
  });

  it('resumes when the rate at which it ended builds no queue', () => {
    rounds(1, { queueMs: 12, isRateSample: false });
    rounds(3, { queueMs: 7 });
    rounds(1, { queueMs: 5 });
    expect(control.mode).toBe('steady');
    for (let i = 0; i < 10 && control.rate < 100; i++) rounds(1, { arrivalRate: control.rate });
    rounds(1, { arrivalRate: control.rate });
    expect(control.mode).toBe('start');
    expect(control.rate).toBeGreaterThanOrEqual(200);
  });

  it('does not resume after a queue that drains at the expected pace', () => {
    rounds(4, { arrivalRate: 1_000, isRateSample: false });
    for (let queueMs = 40; queueMs > 0; queueMs -= (1 - DRAIN_RATIO) * 25) rounds(1, { queueMs, arrivalRate: 500 });
    expect(control.mode).toBe('steady');
    expect(control.rate).toBeLessThan(550);
  });

  it('does not resume after loss', () => {
    rounds(1, { queueMs: 40, missing: 5 });
    rounds(5);
    expect(control.mode).toBe('steady');
  });

  it('ends when no more arrives though more is sent', () => {
    for (let i = 0; i < 10 && control.mode === 'start'; i++) rounds(1, { arrivalRate: 300 });
    expect(control.mode).toBe('drain');
    expect(control.rate).toBeLessThanOrEqual(300);
  });

  it('ends when most is lost', () => {
    rounds(1, { missing: 20, isRateSample: false });
    expect(control.mode).toBe('drain');
    expect(control.rate).toBeLessThan(50);
  });
});

describe('a steady link', () => {
  beforeEach(steady);

  it('grows by a datagram in a round, and faster while there is no queue at all', () => {
    rounds(1, { queueMs: 5 });
    expect(control.rate).toBeCloseTo(1_000 + growth(1_000), 6);
    const before = control.rate;
    rounds(40);
    expect(control.rate).toBeGreaterThan(before + 80 * growth(before));
  });

  it('shares its increase with other growing links', () => {
    rounds(1, { queueMs: 5, growthRatio: 1 / 4 });
    expect(control.rate).toBeCloseTo(1_000 + growth(1_000) / 4, 6);
  });

  it('does not grow when it is not used up', () => {
    rounds(20, { isLimited: false });
    expect(control.rate).toBe(1_000);
  });

  it('gives way to a standing queue, drains it, and goes on at less than what arrived', () => {
    rounds(1, { queueMs: (QUEUE_MS + EMPTY_QUEUE_MS) / 2 + 1, arrivalRate: 980 });
    rounds(1, { queueMs: QUEUE_MS + 1, arrivalRate: 980 });
    expect(control.rate).toBeCloseTo(DRAIN_RATIO * 980, 6);
    rounds(1, { queueMs: EMPTY_QUEUE_MS, arrivalRate: 980 });
    expect(control.rate).toBeCloseTo(DRAIN_RATIO * 980, 6);
    rounds(1, { queueMs: EMPTY_QUEUE_MS - 1, arrivalRate: 833 });
    expect(control.mode).toBe('steady');
    expect(control.rate).toBeCloseTo(AFTER_DRAIN_RATIO * 980, 6);
  });

  it('keeps the drain rate when the bottleneck estimate shrinks', () => {
    for (const arrivalRate of [900, 860]) {
      control.rate = 1_000;
      rounds(2, { queueMs: QUEUE_MS + 1, arrivalRate });
      rounds(1);
    }
    expect(control.mode).toBe('steady');
    expect(control.rate).toBeCloseTo(DRAIN_RATIO * 860, 6);
  });

  it('hardly grows while a queue does', () => {
    control.rate = 100;
    rounds(1, { queueMs: QUEUE_MS - 1, arrivalRate: 100 });
    expect(control.rate).toBeCloseTo(101, 6);
  });

  it('follows at once when half of what it sends is lost in a round, even while a queue drains', () => {
    const flood: Partial<Round> = {
      queueMs: EMPTY_QUEUE_MS + 2,
      arrivalRate: 50,
      sent: 400,
      missing: 380,
      isRateSample: false,
    };
    rounds(1, flood);
    expect(control.rate).toBeCloseTo(TRIMMED_RATIO * 50, 6);
    control = new CongestionController();
    control.start(100);
    steady();
    rounds(3, { queueMs: QUEUE_MS + 1, arrivalRate: 900 });
    expect(control.mode).toBe('drain');
    const deliveredRate = control.rate * (1 - flood.missing / flood.sent);
    rounds(1, flood);
    expect(control.rate).toBeLessThanOrEqual(DRAIN_RATIO * 50);
    expect(control.rate).toBeCloseTo(TRIMMED_RATIO * deliveredRate, 6);
  });

  it('ignores a brief process stall', () => {
    rounds(1, { queueMs: 30, arrivalRate: 300 });
    rounds(1, { queueMs: 0, arrivalRate: 1_700 });
    expect(control.mode).toBe('steady');
    expect(control.rate).toBeGreaterThan(1_000);
  });

  it('limits the first cut when a queue suggests a slower path', () => {
    rounds(1, { queueMs: 11, arrivalRate: 1_000 });
    rounds(1, { queueMs: 20, arrivalRate: 200 });
    const cautious = DRAIN_RATIO * MIN_ARRIVAL_RATIO * 1_000;
    expect(control.rate).toBeCloseTo(cautious, 6);
    rounds(1, { queueMs: 15, arrivalRate: cautious });
    expect(control.rate).toBeCloseTo(cautious, 6);
  });

  it('cuts fully when the next round confirms it', () => {
    rounds(1, { queueMs: 11, arrivalRate: 1_000 });
    rounds(2, { queueMs: 20, arrivalRate: 200 });
    expect(control.rate).toBeCloseTo(DRAIN_RATIO * 200, 6);
  });

  it('cuts fully at once on heavy loss', () => {
    rounds(1, { queueMs: 20, arrivalRate: 200, missing: 50 });
    expect(control.rate).toBeCloseTo(DRAIN_RATIO * 200, 6);
  });

  it('falls to no less than half when more is found missing than was sent in the round: it is of rounds before', () => {
    rounds(1, { queueMs: 20, missing: 90, isRateSample: false });
    expect(control.rate).toBe(0.5 * 1_000 * DRAIN_RATIO);
  });

  it('ignores delay noise', () => {
    rounds(20, { queueMs: 12, noiseMs: 3 });
    expect(control.mode).toBe('steady');
  });

  it('ignores background loss', () => {
    rounds(400, { settled: 30, lost: 9, missing: 9, arrivalRate: 700 });
    expect(control.mode).toBe('steady');
    expect(control.rate).toBeGreaterThan(1_000);
  });
});

/** Rounds of 100 datagrams. */
function lose(count, lost, round = {}) {
  rounds(count, { sent: 100, settled: 100, missing: lost, lost, arrivalRate: 1_000 - 10 * lost, ...round });
}

describe('loss on a link that has shown no queue for a while', () => {
  beforeEach(() => {
    steady();
    rounds(400, { isLimited: false });
  });

  it('keeps the rate down if it falls with the rate', () => {
    lose(2, 10);
    lose(1, 0);
    expect(control).toMatchObject({ mode: 'steady', pathLoss: 0, rate: TRIMMED_RATIO * 900 });
  });

  it('becomes the background loss if it stays at half the rate, which is then restored', () => {
    lose(23, 10);
    expect(control).toMatchObject({ pathLoss: 0, rate: 450 });
    lose(1, 10);
    expect(control).toMatchObject({ mode: 'steady', pathLoss: 0.1, rate: 1_000 });
  });

  it.each([
    ['beside a short queue', 10, { queueMs: EMPTY_QUEUE_MS }],
    ['above one half', 51, {}],
  ])('does not become the background loss %s', (_, lost, round) => {
    lose(200, lost, round);
    expect(control.pathLoss).toBe(0);
    expect(control.rate).toBeLessThan(500);
  });

  it.each([
    [20, 'steady'],
    [30, 'rate_probe'],
  ])('of %i in 100 leaves a sender without a backlog in the mode %s', (lost, mode) => {
    lose(10, lost, { isBacklogged: false });
    expect(control.mode).toBe(mode);
  });

  it('starts no probe once it has ended, as after an outage', () => {
    lose(1, 0, { missing: 60 });
    lose(1, 60, { missing: 0 });
    expect(control.mode).toBe('steady');
  });

  it.each([
    { missing: 90, lost: 25 },
    { sent: 49, missing: 21, lost: 7, settled: 8 },
    { sent: 48, missing: 31, lost: 43 },
  ])('is not inferred from a burst that the report request has overtaken: %o', round => {
    lose(1, 0, { ...round, isBacklogged: false });
    expect(control.mode).toBe('steady');
  });
});

describe('a queue that does not drain', () => {
  beforeEach(() => {
    steady();
    rounds(80, { queueMs: 40, arrivalRate: 500 });
  });

  it('starts CUBIC mode', () => {
    expect(control.mode).toBe('cubic');
  });

  it('makes the rate react to loss only, like TCP', () => {
    rounds(20, { queueMs: 40, roundTripMs: 50, arrivalRate: 2_000 });
    const before = control.rate;
    rounds(1, { queueMs: 45, roundTripMs: 50, arrivalRate: 2_000, lost: 1 });
    expect(control.rate).toBeLessThanOrEqual(0.75 * before);
  });

  it('ends CUBIC mode once it empties', () => {
    rounds(1, { queueMs: 1 });
    expect(control.mode).toBe('steady');
  });

  it('is probed periodically after a loss', () => {
    rounds(400, { queueMs: 40, arrivalRate: 500 });
    rounds(1, { queueMs: 45, arrivalRate: 500, lost: 1 });
    expect(control.mode).toBe('queue_probe');
    const looking = control.rate;
    rounds(6, { queueMs: 30, arrivalRate: 500 });
    expect(control.mode).toBe('cubic');
    expect(control.rate).toBeGreaterThan(2 * looking);
  });
});

describe('a round that loses nearly everything', () => {
  const lost = { sent: 200, missing: 198, arrivalRate: 10 };

  it('repeats start-up if there is no queue', () => {
    steady();
    rounds(1, lost);
    expect(control).toMatchObject({ mode: 'start', rate: OUTAGE_RATIO * 1_000 });
  });

  it('ends start-up at the rate of a policer', () => {
    control.start(75);
    for (let i = 0; i < 20 && control.mode === 'start'; i++) {
      const arrivalRate = Math.min(control.rate, 100);
      rounds(1, { arrivalRate, sent: 24, missing: Math.round(24 * (1 - arrivalRate / control.rate)) });
    }
    expect(control.mode).toBe('drain');
    expect(control.rate).toBeLessThan(100);
  });

  it('drops to the arrival rate if there is a queue', () => {
    steady();
    rounds(1, { ...lost, queueMs: 50 });
    expect(control.mode).toBe('drain');
    expect(control.rate).toBeLessThan(10);
  });
});

it('after loss without a queue, only a rate that is high enough for a probe grows with caution', () => {
  const [low, high] = [MIN_PROBED_RATE / 2, MIN_PROBED_RATE].map(rate => {
    steady();
    Object.assign(control, { rate, dropsEarly: true });
    rounds(1);
    return control.rate / rate;
  });
  expect(low).toBeGreaterThan(1.05);
  expect(high).toBeCloseTo(1.01, 3);
});

describe('no report', () => {
  it('halves the rate each second, down to the minimum', () => {
    control.onSilence(10, 0, NO_REPORT_MS - 1);
    expect(control.rate).toBe(100);
    control.onSilence(10, 0, NO_REPORT_MS);
    control.onSilence(10, 0, NO_REPORT_MS + 1);
    expect(control.rate).toBe(50);
    for (let i = 2; i < 20; i++) control.onSilence(10, 0, i * NO_REPORT_MS);
    expect(control.rate).toBe(MIN_RATE);
  });

  it('is not missed before some datagrams were sent, which on the slowest link takes seconds', () => {
    control.rate = 2 * MIN_RATE;
    control.onSilence(10, 0, 1_999);
    expect(control.rate).toBe(2 * MIN_RATE);
    control.onSilence(10, 0, 2_000);
    expect(control.rate).toBe(MIN_RATE);
  });

  it('is not missed before four round trips', () => {
    control.onSilence(500, 0, 1_999);
    expect(control.rate).toBe(100);
    control.onSilence(500, 0, 2_000);
    expect(control.rate).toBe(50);
  });
});

describe('a rate that is not used', () => {
  const overflow = {
    isLimited: false,
    isRateSample: false,
    queueMs: QUEUE_MS + 1,
    isBacklogged: false,
    sent: OVERFLOW_SAMPLE,
    missing: 6,
    arrivalRate: 100,
  };

  it.each([
    ['steady', 0],
    ['drain', 2],
    ['cubic', 80],
  ])('halves with each buffer overflow, down to the arrival rate, in %s mode', (mode, roundsWithQueue) => {
    steady();
    rounds(roundsWithQueue, { queueMs: 40 });
    expect(control.mode).toBe(mode);
    const { rate } = control;
    rounds(1, overflow);
    expect(control.rate).toBe(rate / 2);
    rounds(8, overflow);
    expect(control.rate).toBe(overflow.arrivalRate);
  });

  it('is cut only once by the overflow that ends start-up', () => {
    control.start(1_000);
    rounds(1, overflow);
    expect(control.rate).toBeCloseTo(DRAIN_RATIO * 1_000 * (1 - overflow.missing / overflow.sent), 6);
  });

  it.each([
    ['loss without a standing queue', { queueMs: QUEUE_MS }],
    ['a queue without loss', { missing: 0 }],
    ['a round of few datagrams', { sent: OVERFLOW_SAMPLE - 1 }],
    ['an arrival rate above it', { arrivalRate: 2_000 }],
  ])('is unchanged by %s', (_, difference) => {
    steady();
    rounds(5, { ...overflow, ...difference });
    expect(control.rate).toBe(1_000);
  });

  it('falls to that of the start, and is found anew', () => {
    steady();
    control.onIdle(2 * IDLE_HALVING_MS, 1_000);
    expect([control.rate, control.mode]).toEqual([250, 'start']);
    control.onIdle(60 * IDLE_HALVING_MS, 1_000);
    expect(control.rate).toBe(100);
  });
});

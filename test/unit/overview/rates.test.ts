import { expect, it } from 'vitest';
import { ratesBetween } from '../../../lib/overview/index.js';
import { figuresOf, percentileOf } from '../../../lib/overview/rates.js';
import { delivery, emits, handles, sends, statusOf } from './observations.js';

const growthOf = (before, after) => ratesBetween(statusOf(3_000, [before]), statusOf(5_000, [after]))[0];

it('there are no rates before time has passed', () => {
  expect(ratesBetween(statusOf(1_000, []), statusOf(1_000, []))).toBeUndefined();
});

it('totals become their growth, and gauges stay', () => {
  const before = handles({ count: 10, errors: 2, open: 3, latency: { buckets: [4, 3], sumMs: 5 } });
  const after = handles({ count: 30, errors: 3, open: 1, backlog: 6, latency: { buckets: [5, 24], sumMs: 25 } });
  const latency = { buckets: [1, 21], sumMs: 20 };
  expect(growthOf(before, after)).toMatchObject({
    seconds: 2,
    count: 20,
    errors: 1,
    succeeded: 21,
    open: 1,
    backlog: 6,
    latency,
  });
  const sent = growthOf(emits({ count: 4, unhandled: 1 }), emits({ count: 9, unhandled: 4 }));
  expect(sent).toMatchObject({ broadcasts: 5, unhandled: 3, hasBroadcast: true });
});

it('a handler that was replaced counts from zero, and successes are never negative', () => {
  expect(growthOf(handles({ count: 10, errors: 5 }), handles({ count: 4, errors: 1 }))).toMatchObject({
    count: 4,
    errors: 1,
    succeeded: 3,
  });
  expect(growthOf(handles({ count: 10 }), handles({ count: 10, errors: 1 }))).toMatchObject({ count: 0, succeeded: 0 });
});

it.each([
  [1, 2, true],
  [0, 2, false],
  [2, 2, false],
])('whether a backlog of %i and then %i grows is %s', (before, after, isGrowing) => {
  expect(growthOf(handles({ backlog: before }), handles({ backlog: after })).isBacklogGrowing).toBe(isGrowing);
});

it('emitted events have the growth of their losses and of each service that they addressed', () => {
  const rows = [emits(), handles(), sends('bank')];
  const group = delivery({ queue: 'q' });
  const before = [delivery({ service: 'bank', addressed: 5, givenUp: { failed: 2, expired: 1 } }), group];
  const after = [
    delivery({ service: 'bank', addressed: 8, givenUp: { failed: 3, expired: 1 } }),
    delivery({ service: 'mail', addressed: 2, givenUp: { failed: 4 } }),
    group,
  ];
  const [sent, ...others] = ratesBetween(statusOf(0, rows, before), statusOf(1_000, rows, after));
  expect([sent.givenUp, Object.fromEntries(sent.addressed), sent.hasBroadcast]).toEqual([
    { failed: 5 },
    { bank: 3, mail: 2 },
    false,
  ]);
  expect(others.map(({ givenUp }) => givenUp)).toEqual([undefined, undefined]);
});

it('figures weigh each row by its own time', () => {
  const rows = [
    handles({
      seconds: 2,
      count: 20,
      errors: 4,
      open: 1,
      backlog: 2,
      latency: { buckets: [0, 0, 0, 0, 20], sumMs: 160 },
    }),
    handles({ seconds: 10, count: 300, open: 3, backlog: 4, latency: { buckets: [0, 0, 0, 300], sumMs: 1_200 } }),
  ];
  // The slowest quarter lies between 5 and 10 ms.
  expect(figuresOf(rows)).toEqual({
    perSecond: 40,
    errorRatio: 0.05,
    meanMs: 5,
    p99Ms: expect.closeTo(9.8),
    open: 4,
    backlog: 6,
  });
  expect(figuresOf([handles({ seconds: 1 })])).toEqual({ perSecond: 0, errorRatio: 0, open: 0, backlog: 0 });
  expect(figuresOf([handles({ seconds: 1, count: 1, errors: 3 })]).errorRatio).toBe(1);
});

it.each([
  [[8], 0.125],
  [[0, 0], undefined],
  [[...Array(14).fill(0), 8], 30_000],
])('the median of the buckets %j is %s', (buckets, ms) => {
  expect(percentileOf([{ seconds: 1, latency: { buckets } }], 0.5)).toBe(ms);
});

import { describe, expect, it } from 'vitest';
import { isSlower, PathDelay } from '../../../../lib/engine/unicast/path-delay.js';

function delayAfter(samplesMs, intervalMs = 250) {
  const delay = new PathDelay();
  for (const [index, ms] of samplesMs.entries()) delay.sample(ms, index * intervalMs);
  return delay;
}

describe('the delay of a path', () => {
  it('is clearly slower above a quarter plus 1 ms', () => {
    expect([isSlower(51, 40), isSlower(51.1, 40)]).toEqual([false, true]);
  });

  it.each([
    [[], false],
    [[40, 55], false],
    [[40, 55.1], true],
    [[40, 80, 40], false],
  ])('after samples of %j ms shows a queue and a rise: %s', (samples, isLonger) => {
    expect(delayAfter(samples)).toMatchObject({ hasQueue: isLonger, isRising: isLonger });
  });

  it.each([
    [[40, 20], 20],
    [[40, 80, 80, 80], 40],
    [[40, 80, 80, 80, 91], 80],
    [[40, 80, 80, 80, 69], 69],
    [[40, 80, 80, 80, 91.1], 40],
    [[40, 80, 80, 80, 68.9], 40],
    [[40, 80, 80, 40, 80, 80], 40],
  ])('after samples of %j ms is usually %i ms', (samples, ms) => {
    expect(delayAfter(samples).usualMs).toBe(ms);
  });

  it('counts samples within 250 ms as one', () => {
    expect(delayAfter([40, 80, 80, 80, 80, 80], 249).usualMs).toBe(40);
  });

  it('still shows a queue when the longer round trip has become usual', () => {
    expect(delayAfter([40, 80, 80, 80, 80])).toMatchObject({ hasQueue: true, isRising: false });
  });

  it.each([
    [[40, 40], 2_000],
    [[40, 80], 250],
  ])('after samples of %j ms requests one every %i ms', (samples, ms) => {
    const delay = delayAfter(samples, 0);
    expect([ms - 1, ms, 2 * ms - 1, 2 * ms].map(now => delay.requestSample(now))).toEqual([false, true, false, true]);
  });
});

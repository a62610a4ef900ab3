import { describe, expect, it } from 'vitest';
import {
  CubicWindow,
  cubicReturnMs,
  cubicWindow,
  friendlyWindow,
  CUBIC_BETA,
} from '../../../../lib/engine/congestion/cubic.js';

const SEGMENT = 1_460;

describe('the window of CUBIC', () => {
  it('starts from what the loss left', () => {
    const before = 100 * SEGMENT;
    expect(cubicWindow(before, cubicReturnMs(before), 0)).toBeCloseTo(CUBIC_BETA * before, 3);
  });

  it('regains its size after the time in RFC 9438, equation 2', () => {
    const before = 100 * SEGMENT;
    const seconds = Math.cbrt((100 * (1 - CUBIC_BETA)) / 0.4);
    expect(cubicReturnMs(before)).toBeCloseTo(1_000 * seconds, 6);
    expect(cubicWindow(before, cubicReturnMs(before), 1_000 * seconds)).toBeCloseTo(before, 3);
  });

  it('stays near what it was, and then looks for more', () => {
    const before = 100 * SEGMENT;
    const returnMs = cubicReturnMs(before);
    const growth = (from: number, to: number) =>
      cubicWindow(before, returnMs, to * returnMs) - cubicWindow(before, returnMs, from * returnMs);
    expect(growth(0.9, 1.1)).toBeLessThan(growth(0, 0.2) / 10);
    expect(growth(1.8, 2)).toBeGreaterThan(growth(0.9, 1.1) * 10);
  });
});

describe('the window of Reno', () => {
  it('grows by 1.6 segments in each round trip', () => {
    const before = 10 * SEGMENT;
    expect(friendlyWindow(before, 0, 50)).toBeCloseTo(7 * SEGMENT, 6);
    expect(friendlyWindow(before, 150, 50)).toBeCloseTo(11.8 * SEGMENT, 6);
  });
});

it('a small window grows twice as fast after its first three losses', () => {
  const window = new CubicWindow();
  window.begin(40_000, 0);
  const growth = [1, 2, 3, 4, 5].map(second => {
    window.onRound(40, Infinity, true, 1_000 * second);
    const afterLoss = window.bytes;
    for (let ms = 40; ms <= 400; ms += 40) window.onRound(40, Infinity, false, 1_000 * second + ms);
    return window.bytes - afterLoss;
  });
  expect(Math.min(...growth.slice(0, 3))).toBeGreaterThan(1.75 * Math.max(...growth.slice(3)));
});

import { beforeEach, describe, expect, it } from 'vitest';
import { CopyAllowance } from '../../../../../lib/runtime/delivery/direct/copy-allowance.js';
import { Lab, times } from '../../node-lab.js';

const KIB = 1_024;
const lab = new Lab();
const listeners = times(128, () => ({ member: lab.add(null) }));
const congest = count => listeners.forEach(({ member }, i) => (member.isCongested = i < count));
let allowance;
beforeEach(() => {
  congest(0);
  allowance = new CopyAllowance(lab.engine);
});

/** Offers an event whose copies have this many KiB in all. */
const admits = (kib, now, spared = 128) =>
  allowance.admits({ size: 128, spared, listeners }, (kib * KIB) / 128 - 256, now);

it.each([
  [128, 1_024],
  [256, 2_048],
  [128_000, 32_768],
])('an event that spares %i members may cost %i KiB, and a larger one does not affect it', (spared, kib) => {
  expect([admits(kib + 1, 0, spared), admits(kib, 0, spared)]).toEqual([false, true]);
});

it('each second has its own allowance', () => {
  expect([admits(600, 0), admits(600, 1_000), admits(600, 1_999)]).toEqual([true, true, false]);
  expect([admits(32, 6_998), admits(32, 6_999)]).toEqual([false, true]);
});

describe('a link counts as thin, and is allowed 128 KiB,', () => {
  it.each([
    [129, 33, true],
    [128, 33, false],
    [129, 32, false],
  ])('after a second with %i KiB and %i of 128 paths congested: %s', (kib, count, isThin) => {
    admits(100, 0);
    admits(kib, 1_000);
    congest(count);
    expect([admits(129, 2_000), admits(128, 2_000)]).toEqual([!isThin, true]);
  });

  it.each([
    [128, [false, true, true]],
    [129, [false, false, true]],
  ])('for periods of ten minutes, which an average of %i KiB/s ends or renews', (rate, expected) => {
    congest(128);
    admits(129, 0);
    admits(rate * 600 - 129, 1_000);
    congest(0);
    expect([600_000, 601_000, 1_201_000].map(now => admits(129, now))).toEqual(expected);
  });
});

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { withSlack } from '../../../../lib/runtime/network/timer-slack.js';

it.each([
  // Delay, and when it fires if it is due at 10,001 ms.
  [0, 10_001],
  [15, 10_001],
  [16, 10_002],
  [100, 10_008],
  [300, 10_016],
  [60_000, 10_016],
])('a timer %d ms away that is due at 10,001 ms fires at %d ms', (delay, firesAt) => {
  expect(withSlack(10_001, 10_001 - delay)).toBe(firesAt);
});

it('a timer is never early, nor late by more than an eighth of its delay or 32 ms', async () => {
  await fc.assert(
    fc.property(
      fc.double({ min: 0, max: 1e9, noNaN: true }),
      fc.double({ min: 0, max: 1e6, noNaN: true }),
      (now, delay) => {
        const at = now + delay;
        const late = withSlack(at, now) - at;
        expect(late).toBeGreaterThanOrEqual(0);
        expect(late).toBeLessThanOrEqual(Math.min((at - now) / 8, 32));
      },
    ),
    { seed: 1 },
  );
});

it('timers of different delays that are due at about the same time fire together', () => {
  const firesAt = [300, 400, 1_000, 20_000].map((delay, i) => withSlack(5_000 + i, 5_000 + i - delay));
  expect(new Set(firesAt)).toEqual(new Set([5_024]));
});

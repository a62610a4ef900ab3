import { expect, it } from 'vitest';
import { LogThrottle } from '../../../lib/shared/log-throttle.js';

function createThrottle(maxKeys?: number) {
  let now = 0;
  const throttle = new LogThrottle({ now: () => now }, 100, maxKeys);
  return (at: number, key: string) => ((now = at), throttle.admit(key));
}

it('admits each key once per interval, and a refusal does not prolong it', () => {
  const admit = createThrottle();
  expect([admit(0, 'a'), admit(50, 'b'), admit(99, 'a')]).toEqual([true, true, false]);
  expect([admit(100, 'a'), admit(149, 'b'), admit(150, 'b')]).toEqual([true, false, true]);
});

it('admits at most maxKeys keys per interval', () => {
  const admit = createThrottle(2);
  expect([admit(0, 'a'), admit(1, 'b'), admit(2, 'c'), admit(100, 'c')]).toEqual([true, true, false, true]);
});

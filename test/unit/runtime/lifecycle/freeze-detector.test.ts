import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { FreezeDetector } from '../../../../lib/runtime/lifecycle/freeze-detector.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

let network, detector, frozenMs, cpuMs;

beforeEach(() => {
  [network, frozenMs, cpuMs] = [new VirtualNetwork(), 0, 700];
  vi.spyOn(process, 'cpuUsage').mockImplementation(() => ({ user: 600 * cpuMs, system: 400 * cpuMs }));
  detector = new FreezeDetector({
    now: () => network.now(),
    wallClock: () => network.now() + frozenMs,
    schedule: (at, callback) => network.schedule(at, callback),
  });
});
afterEach(() => vi.restoreAllMocks());

it.each([
  [1_999, 0, 0],
  [2_000, 0, 1],
  [3_000, 1_000, 1],
  [3_000, 1_001, 0],
  [4_999, 4_999, 0],
  [5_000, 5_000, 1],
])('a gap of %i ms with %i ms of computing counts %i times, before any timer has run', (gapMs, busyMs, count) => {
  frozenMs += gapMs;
  cpuMs += busyMs;
  expect([detector.count, detector.count]).toEqual([count, count]);
});

it('time that passes normally is no freeze, and earlier computing hides none', () => {
  cpuMs += 10_000;
  network.advance(10_000);
  expect(detector.count).toBe(0);
  frozenMs += 2_000;
  network.advance(500);
  expect(detector.count).toBe(1);
});

it('a stopped detector counts nothing', () => {
  detector.stop();
  frozenMs += 10_000;
  network.advance(1_000);
  expect(detector.count).toBe(0);
});

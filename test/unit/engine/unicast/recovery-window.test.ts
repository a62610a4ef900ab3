import { describe, expect, it } from 'vitest';
import { PacedFlow } from '../../../../lib/engine/congestion/paced-flow.js';
import { RoundTrip } from '../../../../lib/engine/congestion/round-trip.js';
import { needsRecoveryWindow, RecoveryWindow } from '../../../../lib/engine/unicast/recovery-window.js';

describe('the recovery window', () => {
  it.each([
    [1, 1],
    [16, 8],
    [17, Infinity],
  ])('after a loss with %i frames in flight allows %d', (inFlight, frames) => {
    const window = new RecoveryWindow();
    window.reduce(1, 20, inFlight);
    expect(window.frames).toBe(frames);
  });

  it('halves once for the frames that were in flight together', () => {
    const window = new RecoveryWindow();
    window.reduce(1, 20, 16);
    window.reduce(20, 30, 16);
    expect(window.frames).toBe(8);
    window.reduce(21, 30, 16);
    expect(window.frames).toBe(4);
  });

  it('grows by one frame for each window of acks, and ends above 16 frames', () => {
    const window = new RecoveryWindow();
    window.reduce(1, 20, 16);
    window.acknowledge();
    expect(window.frames).toBe(8.125);
    window.frames = 15.9;
    window.acknowledge();
    expect(window.frames).toBeLessThan(16);
    window.acknowledge();
    expect(window.frames).toBe(Infinity);
  });
});

const SESSION = 7;
const free = (reports: number) => Array.from({ length: reports }, () => 0);

it.each([
  ['15 reports without a queue', free(15), 0, true],
  ['16 reports without a queue', free(16), 0, false],
  ['16 reports without a queue, the last 999 ms ago', free(16), 999, false],
  ['16 reports without a queue, the last a second ago', free(16), 1_000, true],
  ['one report with a queue among the last 16', [...free(20), 30, ...free(15)], 0, false],
  ['two reports in a row with a queue among the last 17', [...free(20), 30, 30, ...free(15)], 0, true],
])('a light stream needs a window unless its link has just shown a free path: %s', (_, queuesMs, ageMs, isNeeded) => {
  const heartbeats = new RoundTrip();
  heartbeats.sample(40, 0);
  const flow = new PacedFlow(heartbeats);
  let now = 0;
  for (const [counter, queueMs] of queuesMs.entries()) {
    flow.sent(SESSION, counter, 200, true, now);
    const report = { counter, received: counter + 1, arrivedAt: now + 20 + queueMs, window: 1_000_000 };
    now += 40 + queueMs;
    flow.onReport(SESSION, report, 1, now);
  }
  expect(needsRecoveryWindow(flow, now + ageMs)).toBe(isNeeded);
});

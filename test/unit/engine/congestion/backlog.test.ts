import { expect, it, vi } from 'vitest';
import { PacedFlow } from '../../../../lib/engine/congestion/paced-flow.js';
import { RoundTrip } from '../../../../lib/engine/congestion/round-trip.js';

const SESSION = 7;

it.each([
  { queuedMs: 400, queueMs: 0, reorders: false, isBacklogged: false },
  { queuedMs: 700, queueMs: 0, reorders: false, isBacklogged: true },
  { queuedMs: 300, queueMs: 9, reorders: false, isBacklogged: true },
  { queuedMs: 300, queueMs: 9, reorders: true, isBacklogged: false },
])('a backlog must last unless the path has a queue: %o', ({ queuedMs, queueMs, reorders, isBacklogged }) => {
  const heartbeats = new RoundTrip();
  heartbeats.sample(30, 0);
  const flow = new PacedFlow(heartbeats);
  const onRound = vi.spyOn(flow.control, 'onRound');
  for (let counter = 0, now = 0; now < queuedMs; counter++) {
    const waitMs = counter < 3 ? 0 : queueMs;
    const late = reorders && counter === 1 ? 1 : 0;
    flow.readyAt(now);
    flow.sent(SESSION, counter, 1_200, true, now);
    const report = { counter, received: counter + 1 - late, arrivedAt: now + 15 + waitMs, window: 1_000_000 };
    now += 30 + waitMs;
    flow.onReport(SESSION, report, 1, now);
  }
  expect(onRound.mock.lastCall[0].isBacklogged).toBe(isBacklogged);
});

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { costOf, Flow, INITIAL_WINDOW_BYTES } from '../../../../lib/engine/congestion/flow.js';
import { MIN_BURST_BYTES, PacedFlow } from '../../../../lib/engine/congestion/paced-flow.js';
import { RoundTrip } from '../../../../lib/engine/congestion/round-trip.js';

const SESSION = 7;
const WINDOW = 1_000_000;

let heartbeats: RoundTrip;
let flow: PacedFlow;
let counter: number;

beforeEach(() => {
  heartbeats = new RoundTrip();
  heartbeats.sample(40, 0);
  flow = new PacedFlow(heartbeats);
  counter = 0;
});

/** Sends full datagrams as long as they may go at this time. Returns how many that were. */
function sendAll(now: number, most = Infinity): number {
  let datagrams = 0;
  while (datagrams < most && flow.readyAt(now) <= now) {
    flow.sent(SESSION, counter++, 1_200, true, now);
    datagrams++;
  }
  return datagrams;
}

function report(received: number, now: number, window = WINDOW, of = counter - 1): boolean {
  return flow.onReport(SESSION, { counter: of, received, arrivedAt: now - 20, window }, 1, now);
}

/** The flow's min round trip after a period with the given round trip, ms. */
function shortestAfter(roundTripMs: number, seconds: number): number {
  const from = 1_000_000 + counter * 1_000;
  for (let i = 0; i < seconds; i++) {
    const now = from + i * 1_000;
    heartbeats.sample(roundTripMs, now);
    flow.sent(SESSION, counter++, 1_200, true, now);
    report(counter, now + roundTripMs);
  }
  return flow.path.shortestRoundTripMs;
}

describe('data', () => {
  it('goes at once in a burst, then at ten datagrams in a round trip', () => {
    expect(sendAll(0) * 1_200).toBe(MIN_BURST_BYTES);
    let datagrams = 0;
    for (let now = 1; now <= 40; now++) datagrams += sendAll(now);
    expect(datagrams).toBe(10);
  });

  it('stops when no report comes, and goes on when one does', () => {
    for (let now = 0; now < 2_000; now++) sendAll(now);
    const before = counter;
    expect(sendAll(2_000)).toBe(0);
    expect(flow.inFlight).toBeGreaterThan(INITIAL_WINDOW_BYTES / 2);
    report(before, 2_000);
    expect(flow.inFlight).toBe(0);
    expect(sendAll(2_001)).toBeGreaterThan(0);
  });

  it('does not wait after a pause for reports of the heartbeats in it, which nobody asks for', () => {
    sendAll(0, 1);
    for (let now = 10; now < 100_000; now += 10) flow.sent(SESSION, counter++, 60, false, now);
    expect(flow.inFlight).toBeGreaterThan(INITIAL_WINDOW_BYTES);
    expect(sendAll(100_000, 1)).toBe(1);
    expect(flow.inFlight).toBe(costOf(1_200, 1));
  });

  it('in flight is limited by the receive window', () => {
    sendAll(0, 1);
    report(1, 40, 40_000);
    flow.control.rate = 100_000;
    for (let now = 41; now < 60; now++) sendAll(now);
    // The bandwidth-delay product is added to the window.
    expect(flow.inFlight).toBeGreaterThanOrEqual(40_000);
    const local = new Flow(heartbeats);
    let sent = 0;
    while (local.readyAt(0) <= 0) local.sent(SESSION, sent++, 1_200, true, 0);
    expect(local.inFlight).toBeLessThanOrEqual(INITIAL_WINDOW_BYTES + costOf(1_200, 1));
  });
});

it('a report is asked for often enough that a link goes on soon after a cut, however long that was', () => {
  for (let now = 0; now < 1_000; now++) sendAll(now);
  let askedAt = 1_000;
  let longest = 0;
  for (let now = 1_000; now < 60_000; now++) {
    if (flow.readyAt(now) <= now || !flow.shouldRequestReport(now)) continue;
    longest = Math.max(longest, now - askedAt);
    askedAt = now;
  }
  expect(longest).toBeGreaterThan(100);
  expect(longest).toBeLessThan(500);
});

describe('a delay of 60 ms', () => {
  const NONE = { lateMs: 0, peerWaitMs: 0, ownWaitMs: 0, lost: 0 };

  /** Runs a round without a queue, and then one whose datagrams, or whose report, take 60 ms longer. */
  function delayedRound(direction: 'outbound' | 'return', { lateMs, peerWaitMs, ownWaitMs, lost }: typeof NONE): void {
    sendAll(0);
    report(counter, 40);
    sendAll(40);
    flow.path.sentLate(40, 40 + lateMs);
    const arrivedAt = direction === 'outbound' ? 120 : 60;
    const delayed = { counter: counter - 1, received: counter - lost, arrivedAt, window: WINDOW, waitedMs: peerWaitMs };
    flow.onReport(SESSION, delayed, 1, 140, ownWaitMs);
  }

  it.each([
    ['nothing explains it', {}, 60, 'drain'],
    ['the peer stalled', { peerWaitMs: 60 }, 0, 'start'],
    ['the sender stalled before the datagrams left', { lateMs: 60 }, 0, 'start'],
    ['both stalled', { lateMs: 25, peerWaitMs: 35 }, 0, 'start'],
    ['the peer stalled for a part of it', { peerWaitMs: 20 }, 40, 'drain'],
    ['the sender stalled only before it read the report', { ownWaitMs: 60 }, 60, 'drain'],
    ['the peer stalled, and datagrams were lost', { peerWaitMs: 60, lost: 2 }, 0, 'start'],
  ])('on the way out, when %s', (_when, waits, queueMs, mode) => {
    delayedRound('outbound', { ...NONE, ...waits });
    expect([flow.path.queueMs, flow.control.mode]).toEqual([queueMs, mode]);
  });

  it('before the report is read does not lengthen the round trip of the path', () => {
    const onRound = vi.spyOn(flow.control, 'onRound');
    delayedRound('return', { ...NONE, ownWaitMs: 60 });
    expect(onRound.mock.lastCall![0].roundTripMs).toBe(40);
    expect(flow.path.roundTripMs).toBeGreaterThan(40);
  });

  it.each([
    [0, 100],
    [60, 40],
  ])('in a heartbeat that may have waited %i ms makes the shortest round trip %i ms', (waitedMs, shortestMs) => {
    heartbeats.sample(100, 1_000, waitedMs);
    flow.path.wasQuiet(0);
    expect(flow.path.shortestRoundTripMs).toBe(shortestMs);
  });
});

it.each([
  ['is undone if a stall of the peer caused it', 2_500, true],
  ['stands if the path caused it', 0, false],
])('a report timeout %s', (_title, waitedMs, isUndone) => {
  sendAll(0);
  flow.shouldRequestReport(30);
  const { rate } = flow;
  for (let now = 100; now <= 2_500; now += 100) flow.readyAt(now);
  expect(flow.rate).toBe(rate / 4);
  flow.onReport(
    SESSION,
    { counter: counter - 1, received: counter, arrivedAt: 2_520, window: WINDOW, waitedMs },
    1,
    2_540,
  );
  expect([flow.rate >= rate, flow.control.mode === 'start']).toEqual([isUndone, isUndone]);
});

it.each([
  [0, true],
  [5, true],
  [40, false],
])('a round whose last request may have waited %i ms gives a rate sample: %s', (waitedMs, isRateSample) => {
  const onRound = vi.spyOn(flow.control, 'onRound');
  const counters: number[] = [];
  for (let now = 0; now <= 130; now++) {
    sendAll(now);
    counters.push(counter - 1);
    if (now % 41 > 0 || now === 0) continue;
    const of = counters[now - 40];
    flow.onReport(SESSION, { counter: of, received: of + 1, arrivedAt: now - 20, window: WINDOW, waitedMs }, 1, now);
  }
  expect(onRound.mock.lastCall![0].isRateSample).toBe(isRateSample);
});

/** How many small ones go to the same host before a report is asked for. */
function datagramsUntilAsked(isLast: boolean): number {
  const local = new Flow(heartbeats);
  let sent = 0;
  while (!local.shouldRequestReport(1, isLast)) local.sent(SESSION, sent++, 100, true, 1);
  return sent;
}

describe('data to the same host', () => {
  it('goes one datagram at a time to a peer that is behind', () => {
    const local = new Flow(heartbeats);
    let sent = 0;
    const send = () => {
      const before = sent;
      while (local.readyAt(1) <= 1) local.sent(SESSION, sent++, 16_384, true, 1);
      return sent - before;
    };
    expect(send()).toBeGreaterThan(1);
    local.onReport(SESSION, { counter: sent - 1, received: sent, arrivedAt: 1, window: 100 }, 1, 1);
    expect(send()).toBe(1);
  });

  it('piggybacks report requests, and sends one alone only after twice the data', () => {
    expect(datagramsUntilAsked(true) / datagramsUntilAsked(false)).toBeCloseTo(2, 1);
  });
});

describe('a report', () => {
  it('is asked for when enough data has gone, once in a round trip', () => {
    const asked: number[] = [];
    const due: { at: number; counter: number }[] = [];
    // The rate doubles with each round trip: after more of them, each 64 KiB is reason enough.
    for (let now = 0; now < 160; now++) {
      while (due.length > 0 && due[0]!.at <= now) {
        const { counter } = due.shift()!;
        report(counter + 1, now, WINDOW, counter);
      }
      while (flow.readyAt(now) <= now) {
        if (flow.shouldRequestReport(now)) {
          asked.push(now);
          due.push({ at: now + 40, counter });
        }
        flow.sent(SESSION, counter++, 1_200, true, now);
      }
    }
    expect(asked.length).toBeGreaterThanOrEqual(4);
    expect(asked.length).toBeLessThanOrEqual(16);
  });

  it('is not asked for while data waits for the rate, but when that goes on', () => {
    sendAll(0);
    expect(flow.shouldRequestReport(0)).toBe(false);
    const next = flow.readyAt(0);
    expect(flow.readyAt(next)).toBeLessThanOrEqual(next);
    expect(flow.shouldRequestReport(next)).toBe(true);
  });

  it('is asked for at once on a slow link, where the next data would take longer than a round', () => {
    const slow = new RoundTrip();
    slow.sample(1_000, 0);
    flow = new PacedFlow(slow);
    sendAll(0);
    expect(sendAll(1)).toBe(1);
    expect(flow.readyAt(1)).toBeGreaterThan(50);
    expect(flow.shouldRequestReport(1)).toBe(true);
  });

  it('is not asked for by a link that carries next to nothing', () => {
    for (let now = 0; now < 60_000; now += 10_000) {
      flow.readyAt(now);
      flow.sent(SESSION, counter++, 200, true, now);
      expect(flow.shouldRequestReport(now)).toBe(false);
    }
  });

  it('is not asked for because of small events that came with pauses between them', () => {
    for (const isPaced of [true, false]) {
      const quiet = new (isPaced ? PacedFlow : Flow)(heartbeats);
      for (let i = 0; i < 40; i++) {
        const now = i * 1_000;
        expect(quiet.readyAt(now)).toBeLessThanOrEqual(now);
        expect(quiet.shouldRequestReport(now)).toBe(false);
        quiet.sent(SESSION, i, 200, true, now);
      }
    }
  });

  it('is not asked for by control, however much', () => {
    let asked = 0;
    for (let now = 0; now < 10_000; now++) {
      flow.sent(SESSION, counter++, 1_200, false, now);
      if (flow.shouldRequestReport(now)) asked++;
    }
    expect(asked).toBe(0);
  });

  it('is asked for again when it was lost, though only a little is sent: that is no silence of the path', () => {
    sendAll(0, MIN_BURST_BYTES / 1_200);
    expect(flow.shouldRequestReport(0)).toBe(true);
    const { rate } = flow.control;
    let asked = 0;
    for (let now = 100; now <= 1_000; now += 100) {
      flow.readyAt(now);
      flow.sent(SESSION, counter++, 100, true, now);
      if (!flow.shouldRequestReport(now)) continue;
      asked++;
      report(counter, now + 40);
    }
    expect([asked, flow.control.rate >= rate]).toEqual([1, true]);
  });

  it('is asked for again when nothing may go without one', () => {
    for (let now = 0; now < 1_000; now++) sendAll(now);
    const asked: number[] = [];
    for (let now = 1_000; now < 3_000; now++) {
      if (flow.readyAt(now) > now && flow.shouldRequestReport(now)) asked.push(now);
    }
    expect(asked.length).toBeGreaterThanOrEqual(3);
    expect(asked.length).toBeLessThanOrEqual(20);
  });

  it('that cannot be true changes nothing', () => {
    sendAll(0, 5);
    expect(report(6, 40)).toBe(false);
    expect(report(5, 40, WINDOW, 5)).toBe(false);
    expect(flow.onReport(SESSION + 1, { counter: 4, received: 5, arrivedAt: 0, window: WINDOW }, 1, 40)).toBe(false);
    expect(report(5, 40)).toBe(true);
    expect(report(5, 41)).toBe(false);
    expect(report(4, 41, WINDOW, 3)).toBe(false);
  });

  it('of a session that is over is ignored, and the new one begins with nothing in flight', () => {
    sendAll(0, 5);
    flow.sent(SESSION + 1, 0, 1_200, true, 1);
    expect(flow.inFlight).toBe(costOf(1_200, 1));
    expect(report(5, 40)).toBe(false);
  });
});

/** Rounds of 40 ms with ten datagrams each. */
function rounds(count: number, lost: number, arrivesAfter: (round: number) => number): void {
  let received = 0;
  for (let round = 0; round < count; round++) {
    const now = 100 * round;
    for (let i = 0; i < 10; i++) flow.sent(SESSION, counter++, 1_200, true, now);
    received += 10 - lost;
    const arrivedAt = now + arrivesAfter(round);
    flow.onReport(
      SESSION,
      { counter: counter - 1, received, arrivedAt, window: WINDOW },
      1,
      now + 2 * arrivesAfter(round),
    );
  }
}

describe('what is measured of the path', () => {
  it('is the round trip, and how fast what was sent arrives', () => {
    rounds(20, 0, () => 20);
    expect(flow.path.roundTrip.smoothedMs).toBeCloseTo(40, 6);
    expect(flow.path.arrivalRate).toBeCloseTo(120, 6);
    expect([flow.path.queueMs, flow.path.lossRatio]).toEqual([0, 0]);
  });

  it('is that of a new session from its first datagram on: what went by before it does not count', () => {
    rounds(20, 0, () => 20);
    const now = 2_000;
    for (let i = 0; i < 10; i++) flow.sent(SESSION + 1, i, 1_200, true, now);
    flow.onReport(SESSION + 1, { counter: 9, received: 10, arrivedAt: now + 20, window: WINDOW }, 1, now + 40);
    expect(flow.path.arrivalRate).toBeCloseTo(12_000 / 40, 6);
  });

  it('is the share that is lost', () => {
    rounds(60, 3, () => 20);
    expect(flow.path.lossRatio).toBeCloseTo(0.3, 2);
    expect(flow.path.arrivalRate).toBeCloseTo(84, 6);
  });

  it('is the queueing delay', () => {
    rounds(20, 0, round => (round < 10 ? 20 : 32));
    expect(flow.path.queueMs).toBeCloseTo(12, 6);
  });

  it('does not take what is late for lost', () => {
    let received = 0;
    for (let round = 0; round < 40; round++) {
      for (let i = 0; i < 10; i++) flow.sent(SESSION, counter++, 1_200, true, 100 * round);
      // Every other report comes before three datagrams that it overtook.
      received = counter - (round % 2 === 0 ? 3 : 0);
      flow.onReport(
        SESSION,
        { counter: counter - 1, received, arrivedAt: 100 * round, window: WINDOW },
        1,
        100 * round + 40,
      );
    }
    expect(flow.path.datagramsLost).toBe(0);
  });
});

describe('a path that became longer', () => {
  it('is adopted after some minutes', () => {
    const before = shortestAfter(2, 10);
    const after = shortestAfter(100, 300);
    expect([before, after]).toEqual([2, 100]);
  });
});

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { BurstWindow } from '../../../../lib/engine/congestion/burst-window.js';
import { costOf, Flow } from '../../../../lib/engine/congestion/flow.js';
import { PacedFlow } from '../../../../lib/engine/congestion/paced-flow.js';
import { OneWayDelay } from '../../../../lib/engine/congestion/one-way-delay.js';
import { RoundTrip } from '../../../../lib/engine/congestion/round-trip.js';
import { RunLimit } from '../../../../lib/engine/congestion/run-limit.js';
import { SendHistory } from '../../../../lib/engine/congestion/send-history.js';
import { TokenBucket } from '../../../../lib/engine/congestion/token-bucket.js';
import { pin } from '../../../support/engine/engine-lab.js';

let heartbeats, flow, counter, roundTripMs;

function start({ ms = 40, isPaced = true, minRetryMs = 0 } = {}) {
  heartbeats = new RoundTrip();
  heartbeats.sample((roundTripMs = ms), 0);
  flow = new (isPaced ? PacedFlow : Flow)(heartbeats, () => minRetryMs);
  counter = 0;
}

/** Sends full datagrams while they may go, and returns their number. */
function send(now, most = 1_000) {
  let count = 0;
  for (; count < most && flow.readyAt(now) <= now; count++) flow.sent(1, counter++, 1_200, true, now);
  return count;
}

function report(now, { window = 1e7, lost = 0, queueMs = 0 } = {}) {
  const arrivedAt = now - roundTripMs / 2 + queueMs;
  return flow.onReport(1, { counter: counter - 1, received: counter - lost, arrivedAt, window }, 1, now + queueMs);
}

/** Fills the initial window, and requests a report. Returns the time. */
function block() {
  for (let now = 0; now <= 100; now++) send(now);
  flow.shouldRequestReport(100);
  return 100;
}

/** The pauses between the report requests of a blocked flow. */
function retries(count) {
  let now = block();
  return Array.from({ length: count }, () => {
    const before = now;
    now = flow.readyAt(now);
    flow.readyAt(now);
    return flow.shouldRequestReport(now) && now - before;
  });
}

/** How many datagrams leave in four round trips, each of which ends with a report. */
function burst(ms, { from = 0, lost = 0 } = {}) {
  const before = counter;
  for (let i = 0; i < 4; i++) {
    send(from + i * ms);
    report(from + (i + 1) * ms, { lost });
  }
  return counter - before;
}

/** Returns the second round of a sender that sends whenever the filter and the rate let it. */
function secondRound(sendsAt, window = 1e7) {
  const onRound = vi.spyOn(flow.control, 'onRound').mockImplementation(() => {});
  const sent = [];
  for (let now = 0; now <= 200; now++) {
    if (sendsAt(now)) send(now);
    else if (now % 10 === 0) flow.sent(1, counter++, 60, true, now);
    sent[now] = counter;
    if (now < 80 || now % 40 > 0) continue;
    flow.onReport(1, { counter: sent[now - 40] - 1, received: sent[now - 40], arrivedAt: now - 20, window }, 0.5, now);
  }
  return onRound.mock.calls[1][0];
}

describe('a flow', () => {
  beforeEach(() => start());

  it.each([
    [40, { rate: 300, drainRate: 300, hasRate: true, wantsRuns: false }],
    [30, { rate: 400, drainRate: 400, hasRate: true, wantsRuns: true }],
    [1, { rate: 480, drainRate: 480, hasRate: true, wantsRuns: true }],
  ])('with a round trip of %i ms starts with %j', (ms, expected) => {
    start({ ms });
    expect(flow.hasRate).toBe(false);
    send(0, 1);
    expect(flow).toMatchObject(expected);
  });

  it('on loopback has no rate, and drains as fast as its datagrams arrive', () => {
    start({ isPaced: false });
    send(0, 10);
    report(40);
    expect(flow).toMatchObject({ rate: Infinity, drainRate: 300, hasRate: false, wantsRuns: false });
  });

  it.each([
    [true, 32_768],
    [false, 4_096],
  ])('that is paced (%s) keeps a window of %i bytes, and a datagram that fits it', (isPaced, window) => {
    start({ isPaced });
    send(0, 1);
    report(40, { window: 1 });
    expect([flow.window, costOf(flow.longestDatagram, 1)]).toEqual([window, window]);
  });

  it('on loopback keeps two rounds of arrivals in flight, and at least 128 KiB', () => {
    start({ isPaced: false, ms: 1 });
    send(0, 1);
    report(25);
    const first = send(25);
    expect(first).toBe(Math.ceil(131_072 / costOf(1_200, 1)));
    report(50);
    expect(send(50)).toBeOneOf([2 * first, 2 * first + 1]);
  });

  it('lets a run that has begun get 2 ms ahead of the rate', () => {
    start({ ms: 1 });
    send(0);
    expect([flow.readyAt(0) > 0, flow.readyAt(0, true)]).toEqual([true, 0]);
    flow.sent(1, counter++, 1_200, true, 0);
    expect(flow.readyAt(0, true)).toBeCloseTo(1_201 / 480, 9);
  });

  it('is quiet four round trips after its last data, unless a report is outstanding', () => {
    send(0, 10);
    expect([flow.isQuiet(100), flow.isQuiet(101)]).toEqual([false, true]);
    flow.shouldRequestReport(0, true);
    expect([flow.isQuiet(101), flow.silentFor(30)]).toEqual([false, 30]);
    report(40);
    expect([flow.isQuiet(160), flow.isQuiet(161), flow.silentFor(50)]).toEqual([false, true, 0]);
  });

  it('repeats a report request with a backoff that starts late and ends at eight times', () => {
    expect(retries(9)).toEqual([25, 25, 25, 25, 25, 50, 100, 200, 200]);
  });

  it('repeats it no sooner than a shortage of CPU allows', () => {
    start({ minRetryMs: 500 });
    expect(retries(2)).toEqual([500, 500]);
  });

  it('ends the backoff with a report, and then waits 1.25 round trips', () => {
    start({ isPaced: false });
    send(0, 1);
    report(40, { window: 1 });
    send(40);
    for (let now = 40; now < 2_000; now += 50) {
      flow.readyAt(now);
      flow.shouldRequestReport(now);
    }
    flow.onReport(1, { counter: 1, received: 2, arrivedAt: 60, window: 1 }, 1, 2_000);
    send(2_000);
    flow.shouldRequestReport(2_000);
    expect(flow.readyAt(2_000)).toBe(2_000 + 1.25 * flow.path.roundTripMs);
  });

  it('halves its rate while a report is overdue, and counts the silence from the first request', () => {
    const since = block();
    for (let now = since; now < since + 1_100; now += 30) {
      flow.readyAt(now);
      flow.shouldRequestReport(now);
    }
    expect(flow.rate).toBe(150);
    expect(flow.silentFor(since + 1_100)).toBeGreaterThanOrEqual(1_100);
  });

  it('does not forget what is in flight in a pause, while a report is outstanding', () => {
    send(0, 10);
    flow.shouldRequestReport(0, true);
    flow.readyAt(500);
    expect(flow.inFlight).toBe(costOf(12_000, 10));
  });

  it.each([
    [100, 0, 0],
    [101, 1, 0],
    [5_000, 1, 1],
  ])('after a gap of %i ms tells its controller of %i pauses and %i idle times', (ms, pauses, idleTimes) => {
    send(0, 1);
    const spies = ['onPause', 'onIdle'].map(name => vi.spyOn(flow.control, name));
    send(ms, 1);
    expect(spies.map(spy => spy.mock.calls.length)).toEqual([pauses, idleTimes]);
  });

  it('adopts a longer route that a heartbeat has found during a pause', () => {
    send(0, 1);
    heartbeats.sample(90, 1_000);
    send(1_000, 1);
    expect(flow.path.shortestRoundTripMs).toBe(90);
  });

  it('sends at the new rate as soon as a round has ended', () => {
    send(0);
    report(40);
    expect(flow.rate).toBe(600);
    send(40);
    expect(flow.readyAt(40)).toBeCloseTo(40 + 1 / 600, 9);
  });

  it.each([
    [0, 0],
    [9, 1],
  ])('in start-up, with a queue of %i ms, ends %i rounds early', (queueMs, count) => {
    start({ ms: 2 });
    send(0, 1);
    report(2);
    const onRound = vi.spyOn(flow.control, 'onRound');
    send(8, 1);
    report(10, { queueMs });
    expect(onRound).toHaveBeenCalledTimes(count);
  });

  it('is not quiet while data waits for the rate', () => {
    start({ ms: 10_000 });
    send(0);
    flow.sent(1, counter++, 1_200, true, 0);
    expect([flow.readyAt(0) > 400, flow.isQuiet(400)]).toEqual([true, false]);
  });

  it('does not pace control frames', () => {
    send(0, 1);
    for (let i = 0; i < 20; i++) flow.sent(1, counter++, 600, false, 0);
    expect(send(0)).toBe(9);
  });

  it('on a fast link saves up a burst of 4 ms', () => {
    send(0, 1);
    pin(flow.control, { onRound: () => (flow.control.rate = 6_000) });
    report(40);
    expect([send(45), flow.rate]).toEqual([20, 6_000]);
  });

  it.each([
    [false, 5, [0, 0, 0]],
    [true, 2, [0, 20 - 8, 40 - 8]],
  ])(
    'on a path that drops early (%s) sends %i datagrams after a stall, and its rounds skip %j ms',
    (dropsEarly, count, ms) => {
      const skipped = [];
      pin(flow.control, { onRound: ({ skippedMs }) => skipped.push(Math.round(skippedMs)) });
      send(0, 1);
      flow.control.dropsEarly = dropsEarly;
      report(40);
      send(40);
      expect(send(60)).toBe(count);
      report(100);
      flow.sent(1, counter++, 60, false, 100);
      report(140);
      expect(skipped).toEqual(ms);
    },
  );

  it.each([
    [1_000, false],
    [100_000, true],
  ])('that its window has blocked, at the rate %i, stops raising that: %s', (rate, isHeld) => {
    send(0, 1);
    report(40, { window: 1 });
    flow.control.rate = rate;
    pin(flow.control, { onRound: () => (flow.control.rate = 2 * rate) });
    for (let i = 0; i < 60; i++) flow.sent(1, counter++, 1_200, false, 40);
    flow.readyAt(41);
    report(80);
    expect(flow.rate).toBe(isHeld ? rate : 2 * rate);
  });

  it('measures no arrival rate across a pause', () => {
    send(0, 1);
    report(40);
    send(1_000, 10);
    report(1_040);
    expect(flow.path.arrivalRate).toBe(300);
  });

  it('goes on at its old rate at once when a stall has caused the report timeout', () => {
    const since = block();
    for (let now = since; now < since + 1_100; now += 30) flow.readyAt(now);
    pin(flow.control, { onRound: () => {} });
    flow.onReport(1, { counter: counter - 1, received: counter, arrivedAt: 120, window: 1e7 }, 1, 1_200, 1_060);
    send(1_200);
    expect(flow.rate).toBe(300);
  });

  it.each([
    [false, true],
    [true, false],
  ])('whose queue has run empty meanwhile (%s) has a backlog after a second: %s', (hasRunEmpty, isBacklogged) => {
    const onRound = vi.spyOn(flow.control, 'onRound');
    for (let now = 0; now <= 1_000; now += 40) {
      send(now, 1);
      flow.shouldRequestReport(now, hasRunEmpty);
      report(now + 40);
    }
    expect(onRound.mock.lastCall[0].isBacklogged).toBe(isBacklogged);
  });

  it('on loopback never starts a rate', () => {
    start({ isPaced: false });
    for (const now of [0, 40]) {
      send(now, 10);
      report(now + 40);
    }
    expect([flow.hasRate, flow.rate]).toEqual([false, Infinity]);
  });

  describe('describes a round', () => {
    it.each([
      ['is held back all the time', () => true, true, true],
      ['stops half way', now => now < 45, true, false],
      ['pauses and resumes', now => now < 45 || now > 100, true, false],
      ['has stopped before', now => now < 20, false, false],
    ])('of a sender that %s', (_, sendsAt, isLimited, isRateSample) => {
      expect(secondRound(sendsAt)).toMatchObject({ isLimited, isRateSample, growthRatio: 0.5, skippedMs: 0 });
    });
  });

  describe('on a short path', () => {
    it.each([
      [1, true, true],
      [1, false, false],
      [5, true, false],
    ])('of %i ms, with headroom (%s), sends ahead of its rate: %s', (ms, hasHeadroom, isAhead) => {
      start({ ms });
      send(0, 1);
      flow.control.hasHeadroom = hasHeadroom;
      expect(1 + burst(ms) > 11 + (480 * 3 * ms) / 1_200).toBe(isAhead);
    });

    it('requests reports within a burst', () => {
      start({ ms: 1 });
      send(0);
      expect(flow.shouldRequestReport(0)).toBe(true);
      report(1);
      send(1, 3);
      flow.readyAt(1);
      expect(flow.shouldRequestReport(1)).toBe(false);
      send(1, 2);
      expect([flow.shouldRequestReport(1, true), flow.shouldRequestReport(1)]).toEqual([false, true]);
    });

    it('raises its rate to what has arrived in a burst', () => {
      start({ ms: 1 });
      for (let now = 0; now < 25; now++) {
        send(now, 30);
        report(now + 1);
      }
      expect(flow.path.arrivalRate).toBeGreaterThan(2 * 960);
      expect(flow.rate).toBe(flow.path.arrivalRate);
    });

    it('stops bursting after heavy loss, until it was idle for 5 s', () => {
      start({ ms: 1 });
      burst(1, { lost: 9 });
      const counts = [1_000, 7_000].map(from => burst(1, { from, lost: 9 }));
      expect(counts.map(count => count > 13)).toEqual([false, true]);
    });
  });
});

/** A bucket that has just run out, at 1,000 bytes per ms. */
function holding(fields) {
  const bucket = Object.assign(new TokenBucket(1_000, 12_000), fields);
  bucket.take(12_000);
  bucket.readyAt(0);
  return bucket;
}

describe('a token bucket', () => {
  it.each([
    [true, 20_000, 0],
    [false, 2_400, 47.6],
  ])('that catches up (%s) grants %i bytes after a stall of 50 ms, and skips %d ms', (catchesUp, bytes, skippedMs) => {
    const bucket = holding({ catchesUp });
    bucket.readyAt(50);
    bucket.take(bytes - 1);
    expect([bucket.readyAt(50), bucket.skippedMs]).toEqual([50, skippedMs]);
    bucket.take(1);
    expect(bucket.readyAt(50)).toBeGreaterThan(50);
  });

  it('skips no time that it makes up for, or in which nothing has waited', () => {
    const bucket = holding({ catchesUp: false });
    for (const now of [2, 500]) bucket.readyAt(now);
    expect(bucket.skippedMs).toBe(0);
  });

  it('earns at the old rate until a change, and keeps no more than the new burst', () => {
    const [kept, cut] = [12_000, 3_000].map(burst => {
      const bucket = holding();
      bucket.setRate(10, burst, 5);
      bucket.take(5_000);
      return bucket.readyAt(5);
    });
    expect([kept, cut]).toEqual([5 + 1 / 10, 5 + 2_001 / 10]);
  });
});

describe('a burst window', () => {
  it('asks for a report after half its size, and begins empty after a gap', () => {
    const window = new BurstWindow();
    window.restart(0);
    window.onReport(10_000, 2_000, 0);
    expect(window.reportBytes).toBe(4_000);
    window.restart(1);
    expect(window.allows(0, 1)).toBe(false);
  });

  it('forgets its losses when it is reopened, and counts nothing while it is closed', () => {
    const window = new BurstWindow();
    window.restart(0);
    window.onReport(10_000, 4_000, 0);
    window.onReport(50_000, 0, 0);
    expect([window.isOpen, window.reportBytes]).toEqual([false, 0]);
    window.reopen();
    window.onReport(1_000, 0, 0);
    expect(window.isOpen).toBe(true);
  });
});

const feed = (delay, isSteady, ...samples) => samples.map(ms => delay.sample(ms, 0, isSteady, 0));

describe('the noise of one-way delays', () => {
  it('follows changes only at a steady rate, once it is known', () => {
    const delay = new OneWayDelay();
    feed(delay, true, ...Array(20).fill(5));
    feed(delay, false, 37, 37, 37);
    expect([delay.isNoiseKnown, delay.noiseMs]).toEqual([true, 0]);
    feed(delay, true, 69);
    expect(delay.noiseMs).toBe(1);
  });
});

describe('the run limit', () => {
  it('follows the longest run that a report covers', () => {
    const limit = new RunLimit();
    limit.onRun(1, 0, 8);
    limit.onRun(1, 8, 2);
    limit.onReport(1, { counter: 9, received: 10 }, 0);
    limit.onRun(1, 10, 3);
    limit.onReport(1, { counter: 12, received: 13 }, 0);
    expect(limit.maxLength(0)).toBe(16);
  });

  it('pauses for 50 ms again once a run as long as the lost one has passed', () => {
    const limit = new RunLimit();
    [4, 4, 8, 12].forEach((_, i) => {
      limit.onRun(1, 4 * i, 4);
      limit.onReport(1, { counter: 4 * i + 3, received: [0, 0, 4, 4][i] }, 1_000 * i);
    });
    expect([limit.maxLength(3_049), limit.maxLength(3_050)]).toEqual([2, 4]);
  });

  it('does not offset the losses of a new session against those of the last', () => {
    const limit = new RunLimit();
    limit.onReport(1, { counter: 99, received: 50 }, 0);
    limit.onRun(2, 0, 2);
    limit.onReport(2, { counter: 1, received: 0 }, 0);
    expect(limit.maxLength(0)).toBe(1);
  });
});

it('a stall is charged only to the datagrams that it has held', () => {
  const history = new SendHistory();
  const found = {};
  history.add(0, 100, 0);
  history.markLate(0, 30);
  history.add(1, 100, 50);
  history.markLate(60, 90);
  expect([0, 1].map(counter => history.find(counter, found) && found.lateMs)).toEqual([30, 0]);
});

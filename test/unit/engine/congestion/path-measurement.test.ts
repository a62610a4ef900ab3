import { beforeEach, describe, expect, it } from 'vitest';
import { PathMeasurement } from '../../../../lib/engine/congestion/path-measurement.js';
import { RoundTrip } from '../../../../lib/engine/congestion/round-trip.js';

let heartbeats, path, session, counter, received, now;

function start(roundTripMs) {
  heartbeats = new RoundTrip();
  if (roundTripMs !== undefined) heartbeats.sample(roundTripMs, 0);
  path = new PathMeasurement(heartbeats);
  [session, counter, received, now] = [1, 0, 0, 0];
}

beforeEach(() => start(40));

function send(count = 1) {
  for (let i = 0; i < count; i++) path.sent(session, counter++, 1_000, now);
}

/** Sends datagrams of 1,000 bytes, and takes their report. Each way takes 20 ms, and `out` or `back` more. */
function exchange({ count = 10, lost = 0, out = 0, back = 0, waitedMs = 0, ownWaitMs = 0, clockMs = 0 } = {}) {
  send(count);
  received += count - lost;
  const arrivedAt = now + 20 + out + clockMs;
  now += 40 + out + back;
  return path.take(session, { counter: counter - 1, received, arrivedAt, window: 0, waitedMs }, true, now, ownWaitMs);
}

function repeat(times, optionsOf = _index => ({})) {
  for (let i = 0; i < times; i++) exchange(optionsOf(i));
}

function round(options = {}) {
  exchange(options);
  path.endRound(true, now);
}

describe('the round trip', () => {
  it('is taken for 100 ms until a heartbeat, and then a report, has measured it', () => {
    start();
    expect([path.roundTripMs, path.shortestRoundTripMs, path.firstRoundTripMs]).toEqual([100, 100, 100]);
    heartbeats.sample(70, 0, 10);
    expect([path.roundTripMs, path.shortestRoundTripMs, path.firstRoundTripMs]).toEqual([70, 70, 60]);
    exchange();
    expect([path.roundTripMs, path.shortestRoundTripMs, path.firstRoundTripMs]).toEqual([40, 40, 40]);
  });

  it.each([
    [{ out: 30 }, 30, 70],
    [{ out: 30, waitedMs: 10 }, 20, 60],
    [{ out: 30, waitedMs: 50 }, 0, 40],
    [{ back: 30 }, 0, 70],
    [{ back: 30, ownWaitMs: 20 }, 0, 50],
    [{ out: 30, ownWaitMs: 20 }, 30, 70],
    [{ out: 5, clockMs: 9_000 }, 5, 45],
  ])('with %j shows a queue of %i ms, and is %i ms without the waits', (options, queueMs, netMs) => {
    exchange();
    exchange(options);
    expect([path.reportedQueueMs, path.netRoundTrip.smoothedMs]).toEqual([queueMs, 40 + (netMs - 40) / 8]);
  });

  it('does not count the time for which this host has held a datagram as a queue', () => {
    exchange();
    send();
    path.sentLate(40, 65);
    exchange({ out: 30, waitedMs: 2, ownWaitMs: 1 });
    expect([path.reportedWaitMs, path.reportedQueueMs, path.reportedSentAt]).toEqual([28, 3, 40]);
  });

  it.each([
    [45, 50, 45],
    [44, 50, 40],
    [45, 56, 40],
  ])(
    'after a heartbeat of %i ms at 100 ms, on a link that was quiet from %i ms, is at least %i ms',
    (ms, since, min) => {
      exchange();
      heartbeats.sample(ms, 100);
      path.wasQuiet(since);
      expect(path.shortestRoundTripMs).toBe(min);
    },
  );

  it.each([
    ['a slow heartbeat on the quiet link', () => [heartbeats.sample(70, 200), path.wasQuiet(100)]],
    ['a move', () => [heartbeats.moved(), path.moved(200)]],
  ])('of a longer route shows no queue after %s', (_, change) => {
    exchange();
    change();
    now = 200;
    exchange({ out: 30 });
    expect([path.shortestRoundTripMs, path.reportedQueueMs]).toEqual([70, 0]);
    exchange({ out: 30, back: 10 });
    expect(path.reportedQueueMs).toBe(0);
  });
});

describe('a round', () => {
  it('lasts from the first datagram to its report, and then from arrival to arrival', () => {
    now = 500;
    exchange();
    expect([path.roundMs, path.isBetweenReports, path.isRoundOver]).toEqual([40, false, true]);
    path.endRound(true, now);
    expect([path.arrivalRate, path.isRoundOver, path.hasBegun]).toEqual([250, false, false]);
    exchange({ out: 10, back: 70, lost: 5 });
    expect([path.roundMs, path.isBetweenReports]).toEqual([50, true]);
    path.endRound(true, now);
    expect([path.arrivalRate, path.roundAt]).toEqual([100, now]);
  });

  it.each([
    [6, false, false],
    [7, true, false],
    [24, true, false],
    [25, true, true],
  ])('of %i ms may end early: %s, and is over: %s', (ms, hasBegun, isOver) => {
    round();
    exchange({ clockMs: ms - 40 });
    expect([path.hasBegun, path.isRoundOver]).toEqual([hasBegun, isOver]);
  });

  it.each([
    [10, 10, false],
    [11, 0, true],
    [0, 11, true],
  ])('of 40 ms between waits of %i and %i ms has an uncertain length: %s', (first, last, isUncertain) => {
    round({ waitedMs: first });
    exchange({ waitedMs: last });
    expect(path.isDurationUncertain).toBe(isUncertain);
  });

  it('has the least queue of its own reports', () => {
    round();
    exchange({ out: 12 });
    round({ out: 20 });
    expect([path.queueMs, path.hasCertainQueue]).toEqual([12, true]);
  });

  it.each([
    [5, false],
    [6, true],
  ])('with a delay of %i ms has a certain queue: %s', (out, isCertain) => {
    round();
    round({ out });
    expect(path.hasCertainQueue).toBe(isCertain);
  });

  it('has no certain queue for 5 s after datagrams have overtaken each other', () => {
    round({ lost: 2 });
    round({ lost: -2, out: 10 });
    expect(path.hasCertainQueue).toBe(false);
    now += 5_000;
    round({ out: 10 });
    expect(path.hasCertainQueue).toBe(true);
  });

  it.each(['restart', 'moved'])('after %s() leaves out what was sent before', method => {
    round({ lost: 2 });
    exchange({ lost: 1 });
    send(7);
    received += 7;
    now = 1_000;
    path[method](now);
    round({ lost: 4 });
    expect([path.last.sent, path.last.missing, path.arrivalRate]).toEqual([10, 4, 6_000 / 40]);
  });

  it('counts no more arrivals than datagrams', () => {
    round({ lost: 5 });
    round({ lost: -5 });
    expect([path.arrivalRate, path.last.missing]).toEqual([250, -5]);
  });
});

describe('a missing datagram', () => {
  it('is lost when three reports in a row have missed it, and is counted once', () => {
    const rounds = [4, 0, 0, 0].map(lost => (round({ lost }), { ...path.last, total: path.datagramsLost }));
    expect(rounds).toEqual([
      { sent: 10, missing: 4, lost: 0, settled: 0, total: 0 },
      { sent: 10, missing: 0, lost: 0, settled: 0, total: 0 },
      { sent: 10, missing: 0, lost: 4, settled: 10, total: 4 },
      { sent: 10, missing: 0, lost: 0, settled: 10, total: 4 },
    ]);
    expect(path.lossRatio).toBeCloseTo((0.4 / 8) * (7 / 8), 9);
  });

  it('stays lost if it arrives after all', () => {
    for (const lost of [4, 0, 0, -4]) exchange({ lost });
    expect([path.datagramsMissing, path.datagramsSettledLost]).toEqual([0, 4]);
  });

  it('is not made up by a report that has counted fewer arrivals than the one before', () => {
    exchange();
    exchange({ count: 1, lost: 4 });
    expect(path.datagramsMissing).toBe(1);
  });

  it.each([
    [1, 1, 0],
    [1, 3, 2],
    [2, 1, 0],
    [40, 40, 8],
  ])('is first taken for a size probe: of %i probes and %i losses, %i count', (probes, lost, missing) => {
    for (let i = 0; i < probes; i++) {
      send();
      path.sentProbe();
    }
    received += probes;
    exchange({ lost });
    expect(path.datagramsMissing).toBe(missing);
    exchange({ lost: 1 });
    expect(path.datagramsMissing).toBe(missing + 1);
  });

  it('is not taken for a probe that was sent after the reported datagram', () => {
    send(11);
    path.sentProbe();
    path.take(1, { counter: 9, received: 9, arrivedAt: 20 }, true, 40, 0);
    expect([path.datagramsMissing, path.datagramsInFlight, path.bytesInFlight]).toEqual([1, 1, 1_000]);
  });

  it('of an earlier session is forgotten, and so are its probes', () => {
    send();
    path.sentProbe();
    for (const lost of [3, 0, 0]) round({ lost });
    send();
    path.sentProbe();
    [session, counter, received] = [2, 0, 0];
    round({ count: 50, lost: 2 });
    expect([path.datagramsMissing, path.bytesInFlight, path.arrivalRate]).toEqual([2, 0, 48_000 / 40]);
    expect(path.last).toEqual({ sent: 50, missing: 2, lost: 0, settled: 0 });
    round();
    expect(path.last).toMatchObject({ lost: 0, settled: 0 });
  });
});

describe('a path', () => {
  it('is free after 16 reports without a queue, for a second', () => {
    repeat(15);
    expect(path.isFree(now)).toBe(false);
    exchange();
    expect([path.isFree(now + 999), path.isFree(now + 1_000)]).toEqual([true, false]);
  });

  it('stays free after one late request, but not after two', () => {
    repeat(16);
    expect([6, 6].map(out => (exchange({ out }), path.isFree(now)))).toEqual([true, false]);
  });

  it('remembers a wait of 4 ms as a stall, for 5 s', () => {
    exchange({ waitedMs: 3 });
    expect(path.hasRecentStall(now)).toBe(false);
    exchange({ waitedMs: 2, ownWaitMs: 2 });
    expect([path.hasRecentStall(now + 4_999), path.hasRecentStall(now + 5_000)]).toEqual([true, false]);
  });
});

const jitter = ms => repeat(20, i => ({ out: i % 2 === 0 ? 0 : ms }));

describe('the noise', () => {
  it('is presumed to be 1/32 of the round trip until it is measured', () => {
    expect(path.noiseMs).toBe(40 / 32);
    repeat(12);
    expect(path.noiseMs).toBe(0);
  });

  it.each([
    [2, false, 2],
    [10, false, 2.5],
    [4, true, 2.5],
    [10, true, 10],
  ])('of delays that vary by %i ms, with reordering %s, is %d ms', (ms, isReordering, noiseMs) => {
    if (isReordering) {
      exchange({ lost: 1 });
      exchange({ lost: -1, out: ms });
    }
    jitter(ms);
    expect(path.noiseMs).toBeCloseTo(noiseMs, 6);
  });

  it('may reach 1 ms on the shortest path', () => {
    start(2);
    jitter(3);
    expect(path.noiseMs).toBe(1);
  });

  it.each([
    [10, 10, true, 0],
    [10, 10, false, 10],
    [4, 10, true, 10],
    [10, 100, true, 100],
  ])('of %i ms makes one delay of %i ms, of a lone flow (%s), a queue of %i ms', (ms, out, isAlone, queueMs) => {
    jitter(ms);
    round();
    exchange({ out });
    path.endRound(isAlone, now);
    expect(path.queueMs).toBe(queueMs);
  });

  it('does not hide a queue that four reports in a row have shown', () => {
    jitter(10);
    round();
    expect([1, 2, 3, 4].map(() => (round({ out: 20 }), path.queueMs))).toEqual([0, 0, 0, 20]);
  });
});

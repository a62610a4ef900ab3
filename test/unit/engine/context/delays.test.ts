import { describe, expect, it } from 'vitest';
import { AnswerTime } from '../../../../lib/engine/context/answer-time.js';
import { Counters } from '../../../../lib/engine/context/counters.js';
import { EngineContext } from '../../../../lib/engine/context/engine-context.js';
import { BroadcastEvent } from '../../../../lib/engine/context/engine-event.js';
import { areHandlersBusy } from '../../../../lib/engine/context/engine-options.js';
import { MemberDelays } from '../../../../lib/engine/context/member-delays.js';
import { OverdueInput } from '../../../../lib/engine/context/overdue-input.js';
import { EngineLab, pin } from '../../../support/engine/engine-lab.js';

/** A starved node whose answers have just taken this long, at the time 0. */
function swamped(waitedMs) {
  const context = new EngineContext({ id: 'self' });
  context.ownDelay.recordInput(-waitedMs);
  for (let i = 0; i < 3; i++) context.ownDelay.woke(250, 0, -waitedMs);
  for (let now = -waitedMs; now <= 0; now += 500) context.ownDelay.recordInput(now);
  context.ownDelay.recordAnswer(-waitedMs, 0, 0);
  return context;
}

describe("the members' announcements", () => {
  it.each([
    [0, 5, { ms: 5_000, until: 20_100 }],
    [1, 5, { ms: 5_000, until: 25_100 }],
    [0, 127, { ms: 120_000, until: 20_100 }],
  ])('at an own delay of %i s, of %i s, are kept as %j', (seconds, announced, kept) => {
    const delays = new MemberDelays({ seconds });
    delays.record('a', announced, 100);
    expect([delays.get('a'), delays.anyUntil]).toMatchObject([kept, kept.until]);
  });

  it('are counted until they expire or are retracted', () => {
    const delays = new MemberDelays({ seconds: 0 });
    ['a', 'b', 'c'].forEach((id, i) => delays.record(id, 2, 1_000 * i));
    expect([19_999, 20_000, 22_000].map(now => delays.count(now))).toEqual([3, 2, 0]);
    delays.record('c', 0, 3_000);
    expect([delays.count(3_000), delays.anyUntil]).toEqual([2, 21_000]);
  });

  it('do not end sooner because of a shorter one', () => {
    const own = { seconds: 1 };
    const delays = new MemberDelays(own);
    delays.record('a', 60, 0);
    delays.record('b', 2, 0);
    expect(delays.anyUntil).toBe(80_000);
  });

  it('leave no trace of a healthy member, and do not renew an expired entry', () => {
    const delays = new MemberDelays({ seconds: 0 });
    delays.record('a', 2, 0);
    for (const id of ['a', 'b']) delays.record(id, 0, 50_000);
    expect([delays.get('a').until, delays.get('b')]).toEqual([20_000, undefined]);
  });

  it('show that a process has not ended after all', () => {
    const delays = new MemberDelays({ seconds: 0 });
    delays.recordEnd('a', 0);
    delays.record('a', 0, 10);
    expect(delays.get('a').hasEnded).toBe(false);
  });
});

describe('the answer time', () => {
  it.each([
    [[499], 0, false],
    [[500], 0, true],
    [[999], 400, false],
    [[1_000], 400, true],
    [[500, 250], 0, true],
    [[500, 249], 0, false],
  ])('after waits of %j ms, with timers %i ms late, shows unread input: %s', (waits, stallMs, isUnread) => {
    const answers = new AnswerTime(0);
    for (const ms of waits) answers.recordAnswer(1, ms, stallMs);
    expect(answers.hasUnreadInput).toBe(isUnread);
  });

  it('is twice the mean wait plus four deviations', () => {
    const answers = new AnswerTime(0);
    for (const ms of [1_000, 1_800]) answers.recordUnread(ms);
    expect([answers.timeoutMs, answers.hasUnreadInput]).toEqual([2 * 1_100 + 4 * 200, true]);
  });

  it('forgets the timeouts at an answer to a later frame, and ignores those of earlier frames', () => {
    const answers = new AnswerTime(0);
    for (const id of ['a', 'b']) answers.recordTimeout(id, 10, 400);
    answers.recordAnswer(20, 0, 0);
    expect(answers.timeoutMs).toBe(0);
    answers.recordTimeout('d', 20, 5_000);
    answers.recordTimeout('c', 5_000, 5_100);
    expect([answers.timeoutMs, answers.hasUnreadInput]).toEqual([200, false]);
  });
});

describe('a swamped node', () => {
  it('excuses half as much silence every 4 s, and none below 750 ms', () => {
    const { ownDelay } = swamped(3_000);
    expect([0, 4_000, 12_000, 12_001].map(now => ownDelay.excuseMs(now))).toEqual([6_000, 3_000, 750, 0]);
  });

  it('announces and excuses two minutes at most, and retries within 10 s', () => {
    const { ownDelay, pressure } = swamped(100_000);
    expect([ownDelay.seconds, ownDelay.excuseMs(0), pressure.retryMs(undefined, 0)]).toEqual([120, 120_000, 10_000]);
  });

  it.each([
    [500, 0],
    [3_000, 3_000],
    [100_000, 5_000],
  ])('whose answers take %i ms presumes that its input has waited %i ms', (ms, unreadMs) => {
    expect(swamped(ms).pressure.unreadMs(0)).toBe(unreadMs);
  });

  it('does not lower its excuse faster than that fades', () => {
    const { ownDelay } = swamped(10_000);
    ownDelay.recordAnswer(-600, 0, 0);
    expect(ownDelay.excuseMs(0)).toBe(20_000);
  });

  it.each([
    [4_000, 0, [8_000, 8_000, 8_000]],
    [5_000, 2, [10_000, 20_000, 20_000]],
  ])(
    'whose answers take %i ms counts %i severely delayed members, and delays its verdicts by %j',
    (ms, count, delays) => {
      const { pressure, memberDelays } = swamped(ms);
      for (const id of ['a', 'b']) memberDelays.record(id, 2, 0);
      expect(pressure.countSeverelyDelayed(0)).toBe(count);
      expect(['silence', 'relay', 'unreachable'].map(verdict => pressure.deadline(verdict, 'a', 0, 0))).toEqual(delays);
      expect([pressure.deadline('relay', 'c', 0, 0), pressure.deadline('silence', undefined, 7, 0)]).toEqual([
        2 * ms,
        2 * ms + 7,
      ]);
    },
  );
});

/** The times at which the node raises `missed`. It is ready at the given times. */
function reported(ownDelay, times, readyAt = times) {
  const { context } = new EngineLab();
  pin(context.ownDelay, ownDelay);
  const [input, { events }] = [new OverdueInput(context), context];
  const raised = times.filter(now => (input.review(readyAt.includes(now), now), events.length > 0 && events.shift()));
  return raised;
}

describe('overdue input', () => {
  it.each([
    [10, [10_500, 20_500]],
    [9, []],
  ])('of %i s, since 500 ms, is reported at %j', (seconds, expected) => {
    expect(reported({ seconds, swampedSince: 500 }, [10_499, 10_500, 20_499, 20_500])).toEqual(expected);
  });

  it('is reported from the join on, also when the node is no longer ready', () => {
    expect(reported({ seconds: 10, swampedSince: 0 }, [10_000, 20_000, 30_000], [20_000])).toEqual([20_000, 30_000]);
  });
});

it.each([
  [0, 0.49, false],
  [0, 0.5, true],
  [1, 0, true],
])('handlers with %i waiting events and a utilization of %d are busy: %s', (waiting, utilization, isBusy) => {
  expect(areHandlersBusy({ waiting, utilization })).toBe(isBusy);
});

it.each([
  [0, 750],
  [255, 1_250],
])('a delay of a second, at the random byte %i, is jittered to %i ms', (byte, ms) => {
  expect(new EngineContext({ random: bytes => bytes.fill(byte) }).jittered(1_000)).toBeCloseTo(ms, 3);
});

it("the host adds to the engine's counters", () => {
  const counters = new Counters();
  for (const name of ['Sent', 'Unheard', 'Undelivered', 'Delivered', 'TooLate', 'LeftBehind'])
    counters[`count${name}`](3);
  expect(counters).toMatchObject({
    broadcastsSent: 1,
    broadcastsUnheard: 3,
    broadcastsUndelivered: 3,
    broadcastsDelivered: 3,
    eventsTooLate: 3,
    listenersLeftBehind: 1,
  });
});

it('a released broadcast keeps no bytes, and its copy only the payload', () => {
  const event = new BroadcastEvent({ id: 'a' }, 1, 2, 'b', Uint8Array.of(1, 2, 3, 4, 5).subarray(1), 1, 3);
  const copy = event.copy();
  event.release();
  expect([event.bytes.length, event.start, event.end, ...event.payload]).toEqual([0, 0, 0]);
  expect([copy.bytes.buffer.byteLength, ...copy.payload]).toEqual([2, 3, 4]);
});

describe('a node', () => {
  it('is starved by input that it cannot read up, even if its timers are on time', () => {
    const { ownDelay } = new EngineContext({ id: 'self' });
    for (let i = 0; i < 2; i++) ownDelay.woke(0, 2_000, 0);
    expect([ownDelay.isStarved, ownDelay.excuseMs(0)]).toEqual([true, 0]);
  });

  it('stays at the first level of pressure for 5 s after it was starved', () => {
    const { ownDelay, pressure } = new EngineContext({ id: 'self' });
    for (const lateMs of [250, 250, 0, 0, 0, 0, 0]) ownDelay.woke(lateMs, 0, 10_000);
    expect([14_999, 15_000].map(now => (ownDelay.woke(0, 0, now), pressure.level(now)))).toEqual([1, 0]);
  });

  it('announces no delay once its timers are on time, whatever its last answers took', () => {
    const { ownDelay } = swamped(3_000);
    for (let i = 0; i < 20; i++) ownDelay.woke(0, 0, 0);
    expect(ownDelay.seconds).toBe(0);
  });

  it.each([
    [5_999, true],
    [6_000, false],
  ])('that announces 6 s takes a gap of %i ms in its input for part of its backlog: %s', (gapMs, isBacklog) => {
    const { ownDelay } = swamped(3_000);
    ownDelay.recordInput(gapMs);
    expect(ownDelay.seconds).toBe(isBacklog ? 6 : 0);
  });

  it('is no longer behind once its window has recovered, and a later overload cuts the recovered window', () => {
    const { overload } = new EngineContext({ id: 'self' });
    overload.waited(50, 0);
    expect([overload.isBehind(499), overload.isBehind(500)]).toEqual([true, false]);
    overload.waited(50, 1_000);
    expect(overload.windowRatio(1_000)).toBe(0.5);
  });
});

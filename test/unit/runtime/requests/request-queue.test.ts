import { describe, expect, it } from 'vitest';
import { RequestQueue } from '../../../../lib/runtime/requests/request-queue.js';

function queueWith(arrivals, concurrency = Infinity) {
  const queue = new RequestQueue(concurrency);
  const waiting = arrivals.map(since => ({ since }));
  for (const each of waiting) queue.push(each);
  return { queue, waiting };
}

function run(queue, ms) {
  const request = { startedAt: 0 };
  queue.takeSlot(request);
  queue.releaseSlot(request, ms);
}

function giveUp(queue, count, waitedMs, now) {
  for (let i = 0; i < count; i++) queue.recordGivenUp(waitedMs, now);
}

it.each([0, 1, 2, 3])('the other requests keep their order in both directions when number %i leaves', index => {
  for (const isOverloaded of [false, true]) {
    const { queue, waiting } = queueWith([0, 1, 2, 3]);
    if (isOverloaded) queue.recordGivenUp(100, 10);
    queue.remove(waiting[index]);
    queue.remove(waiting[index]);
    queue.remove({ since: 9 });
    expect(queue.length).toBe(3);
    const started = [0, 1, 2].map(() => {
      const next = queue.next(10);
      queue.remove(next);
      return next.since;
    });
    const others = [0, 1, 2, 3].toSpliced(index, 1);
    expect(started).toEqual(isOverloaded ? others.toReversed() : others);
    expect([queue.length, queue.canStart]).toEqual([0, false]);
  }
});

it.each([
  { concurrency: 2, running: 0, canStart: true, isLimited: false },
  { concurrency: 2, running: 1, canStart: true, isLimited: true },
  { concurrency: 2, running: 2, canStart: false, isLimited: true },
  { concurrency: Infinity, running: 2, canStart: true, isLimited: false },
])('a request needs a free slot: %j', ({ concurrency, running, ...expected }) => {
  const { queue } = queueWith([0], concurrency);
  for (let i = 0; i < running; i++) queue.takeSlot({});
  expect({ canStart: queue.canStart, isLimited: queue.isLimited }).toEqual(expected);
});

describe('an overload', () => {
  it('begins only with a request that had waited for 50 ms', () => {
    const queue = new RequestQueue(1);
    expect([queue.recordGivenUp(49, 0), queue.isOverloaded(0)]).toEqual([false, false]);
    expect([queue.recordGivenUp(50, 0), queue.isOverloaded(0)]).toEqual([true, true]);
  });

  it.each([
    { givenUp: 10, runMs: 10, running: 1, waitedMs: 9_000, lastsMs: 1_000 },
    { givenUp: 9, runMs: 800, running: 1, waitedMs: 9_000, lastsMs: 1_000 },
    { givenUp: 10, runMs: 800, running: 0, waitedMs: 9_000, lastsMs: 4_000 },
    { givenUp: 10, runMs: 800, running: 2, waitedMs: 9_000, lastsMs: 2_000 },
    { givenUp: 10, runMs: 800, running: 1, waitedMs: 3_000, lastsMs: 3_000 },
  ])('lasts a second, or after ten requests for five runs per slot: %j', each => {
    const queue = new RequestQueue(2);
    run(queue, each.runMs);
    for (let i = 0; i < each.running; i++) queue.takeSlot({});
    giveUp(queue, each.givenUp, each.waitedMs, 10_000);
    expect([-1, 0].map(ms => queue.isOverloaded(10_000 + each.lastsMs + ms))).toEqual([true, false]);
  });

  it('is not shortened by a caller that gives up early', () => {
    const queue = new RequestQueue(1);
    run(queue, 800);
    giveUp(queue, 10, 9_000, 10_000);
    giveUp(queue, 1, 50, 10_001);
    expect(queue.isOverloaded(13_999)).toBe(true);
  });

  it.each([
    [999, true],
    [1_000, false],
  ])('counts a tenth request %i ms after the ninth as the same one: %s', (ms, isLasting) => {
    const queue = new RequestQueue(1);
    giveUp(queue, 9, 100, 0);
    giveUp(queue, 1, 100, ms);
    expect(queue.isLasting).toBe(isLasting);
  });

  it.each([
    { earlierMs: 400, laterMs: 100, laterAt: 900, patientMs: 600 },
    { earlierMs: 100, laterMs: 400, laterAt: 900, patientMs: 600 },
    { earlierMs: 400, laterMs: 100, laterAt: 1_000, patientMs: 150 },
  ])('lets a request go first that has waited half as long again as those given up of late: %j', each => {
    const { queue } = queueWith([1_000, 1_001]);
    giveUp(queue, 1, each.earlierMs, 0);
    giveUp(queue, 1, each.laterMs, each.laterAt);
    expect([-1, 0].map(ms => queue.next(1_000 + each.patientMs + ms).since)).toEqual([1_001, 1_000]);
  });

  it.each([
    [50, true],
    [150, false],
  ])('from 100 ms on may be due to a stuck handler that started at %i ms: %s', (startedAt, mayBeStuck) => {
    const queue = new RequestQueue(1);
    queue.takeSlot({ startedAt });
    for (const now of [100, 200]) giveUp(queue, 1, 60, now);
    expect(queue.mayBeStuck).toBe(mayBeStuck);
  });
});

describe('slots count as stuck', () => {
  const STUCK = { startedAt: 0, isCancelled: true };

  it.each([
    ['if all are held for 10 s by cancelled requests', [STUCK, { ...STUCK }], 2],
    ['not while one is free', [STUCK], 0],
    ['not while a caller waits', [STUCK, { startedAt: 0 }], 0],
    ['not if one has replied', [STUCK, { ...STUCK, hasReplied: true }], 0],
    ['not if one is younger', [STUCK, { ...STUCK, startedAt: 1 }], 0],
    ['not if one has yet to start', [STUCK, { isCancelled: true }], 0],
  ])('%s', (_, holders, stuck) => {
    const queue = new RequestQueue(2);
    for (const request of holders) queue.takeSlot(request);
    expect(queue.countStuck(10_000)).toBe(stuck);
  });

  it('after ten times the usual duration, in which the last run weighs an eighth', () => {
    const queue = new RequestQueue(1);
    for (const ms of [2_000, 10_000]) run(queue, ms);
    const neverStarted = {};
    queue.takeSlot(neverStarted);
    queue.releaseSlot(neverStarted, 500);
    queue.takeSlot(STUCK);
    expect([29_999, 30_000].map(now => queue.countStuck(now))).toEqual([0, 1]);
  });
});

import { describe, expect, it, vi } from 'vitest';
import { DEFAULT_CONCURRENCY, HandlerQueue } from '../../../../lib/runtime/backlog/handler-queue.js';
import { InFlight } from '../../../../lib/runtime/backlog/in-flight.js';
import { LoopQueue } from '../../../../lib/runtime/backlog/loop-queue.js';
import { BacklogLab, times } from './lab.js';

function push(queue, since = 0, fields = {}) {
  const event = { origin: { id: 'a' }, bytes: 100, since, run() {}, ...fields };
  queue.push(event, since);
  return event;
}

/** A queue whose handlers run until the test calls `end()`. */
function create(concurrency, { running = 0, maxWaitMs = undefined, scheduler = undefined } = {}) {
  const started = [];
  const start = event => {
    started.push(event);
    queue.begin();
  };
  const queue = new HandlerQueue('orders', start, concurrency, maxWaitMs, scheduler);
  for (let i = 0; i < running; i++) queue.begin();
  return { queue, started };
}

function watchRoom(queue) {
  const reports = [];
  queue.line.watch(() => reports.push('room'));
  return reports;
}

describe('a handler queue', () => {
  it('is busy at its limit, and while earlier events wait', () => {
    const { queue } = create(2, { running: 1 });
    expect([queue.isBusy, queue.utilization]).toEqual([false, 0.5]);
    const event = push(queue);
    expect(queue.isBusy).toBe(true);
    queue.remove(event);
    times(2, () => queue.begin());
    expect([queue.isBusy, queue.utilization]).toEqual([true, 1]);
  });

  it('is not busy for the event that it starts, although others wait behind', () => {
    const states = [];
    const queue = new HandlerQueue('orders', () => states.push(queue.isBusy), 1);
    times(2, () => push(queue));
    queue.release();
    expect(states).toEqual([false, false]);
  });

  it('starts synchronous handlers one after another, not inside each other', () => {
    const steps = [];
    const start = ({ since }) => {
      queue.begin();
      queue.end();
      steps.push(since);
    };
    const queue = new HandlerQueue('orders', start, 1);
    queue.begin();
    times(3, i => push(queue, i));
    queue.end();
    expect(steps).toEqual([0, 1, 2]);
  });

  it.each([
    [[5], 5],
    [[5, 3], 3],
    [[3, 5], 3],
  ])("replaces the server's limit with the lowest of its handlers' limits %j", (limits, expected) => {
    const { queue, started } = create(1);
    for (const limit of limits) queue.limitTo(limit);
    times(9, () => push(queue));
    while (queue.startNext());
    expect(started).toHaveLength(expected);
  });

  it.each([
    { concurrency: 2, running: 1, waiting: 1, isLimited: false },
    { concurrency: 2, running: 1, waiting: 2, isLimited: true },
    { concurrency: 2, running: 0, waiting: 3, isLimited: false },
    { concurrency: undefined, running: DEFAULT_CONCURRENCY, waiting: 1, isLimited: false },
  ])('knows whether a limit holds its events back: %j', ({ concurrency, running, waiting, isLimited }) => {
    const { queue } = create(concurrency, { running });
    times(waiting, i => push(queue, 7 + i));
    expect([queue.isLimited, queue.waitingSince]).toEqual([isLimited, isLimited ? undefined : 7]);
  });

  it("counts its events that wait in another queue, also in its pattern's statistics", () => {
    const { queue } = create(undefined, { running: 1 });
    queue.limitTo(1);
    queue.meter = { backlog: 0 };
    const loop = new LoopQueue(undefined);
    const event = push(loop, 0, { target: queue });
    expect([queue.isLimited, queue.meter.backlog, queue.length]).toEqual([true, 1, 0]);
    loop.remove(event);
    expect([queue.isLimited, queue.meter.backlog]).toEqual([false, 0]);
  });

  it('frees removed events at once, and never starts them', () => {
    const { queue, started } = create(0);
    const events = times(5, i => push(queue, i, { group: {} }));
    for (const i of [1, 0, 3]) queue.remove(events[i]);
    expect([queue.length, queue.bytes, events[3].group]).toEqual([2, 200, undefined]);
    expect(queue.list()).toEqual([events[2], events[4]]);
    queue.release();
    expect([started, queue.bytes]).toEqual([[events[2], events[4]], 0]);
  });

  it('reports room only when nothing waits and a handler is free', () => {
    const { queue } = create(1, { running: 1 });
    const reports = watchRoom(queue);
    push(queue);
    queue.end();
    expect(reports).toEqual([]);
    queue.end();
    expect(reports).toEqual(['room']);
  });

  it('reports room when its last event has started and left a slot free', () => {
    const { queue } = create(3);
    const reports = watchRoom(queue);
    times(2, () => push(queue));
    expect([queue.startNext(), reports.length]).toEqual([true, 0]);
    expect([queue.startNext(), reports.length]).toEqual([false, 1]);
  });

  it('asks for a turn instead of starting a handler while handlers yield', () => {
    const lab = new BacklogLab();
    const { queue, started } = create(1, { running: 1, scheduler: lab.scheduler });
    push(queue);
    lab.block();
    queue.end();
    expect(started).toEqual([]);
    lab.turn();
    expect(started).toHaveLength(1);
  });

  it('is stuck a second after its first event or its last progress, and always without slots', () => {
    const { queue } = create(1, { running: 1 });
    expect([queue.isStuck(9_000), create(0).queue.isStuck(0)]).toEqual([false, true]);
    times(2, i => push(queue, 5_000 + 500 * i));
    expect([queue.isStuck(5_999), queue.isStuck(6_000)]).toEqual([false, true]);
    queue.end();
    queue.check(6_100);
    queue.check(6_200);
    expect([queue.isStuck(7_099), queue.isStuck(7_100)]).toEqual([false, true]);
  });

  it.each([
    ['the default limit', undefined, [0, 10, 20]],
    ['a limit that was set', DEFAULT_CONCURRENCY, [0, 0, 0]],
  ])('that is stuck starts ten more events per check only beyond the default limit: %s', (_, limit, expected) => {
    const { queue, started } = create(limit, { running: DEFAULT_CONCURRENCY });
    times(30, () => push(queue));
    const counts = [999, 1_000, 1_100].map(now => {
      queue.check(now);
      return started.length;
    });
    expect(counts).toEqual(expected);
  });

  it('measures how many handlers finish in a second while events wait', () => {
    const { queue } = create(1, { running: 1 });
    times(20, () => push(queue));
    const rateAfter = (finished, now) => {
      times(finished, queue.end);
      queue.check(now);
      return queue.finishedPerSecond;
    };
    expect([rateAfter(8, 500), rateAfter(0, 2_000), rateAfter(1, 2_999), rateAfter(0, 3_000)]).toEqual([8, 4, 4, 1]);
  });

  it('does not measure the handlers that finish while nothing waits', () => {
    const { queue } = create(2, { running: 2 });
    times(2, queue.end);
    expect(queue.finishedPerSecond).toBe(0);
  });

  it('is overdue once for all waiting events, and again for a later one', () => {
    const { queue } = create(0);
    times(2, i => push(queue, 1_000 * i));
    expect([3_999, 4_000, 5_000].map(now => queue.takeOverdue(now))).toEqual([false, true, false]);
    times(2, i => push(queue, 6_000 + 1_000 * i));
    expect([9_999, 10_000].map(now => queue.takeOverdue(now))).toEqual([false, true]);
  });

  it('is not overdue for an event that has started', () => {
    const { queue } = create(1);
    times(2, i => push(queue, 1_000 * i));
    queue.startNext();
    expect([4_999, 5_000].map(now => queue.takeOverdue(now))).toEqual([false, true]);
  });

  it.each([
    [undefined, 0],
    [9_000, 5_000],
    [Infinity, 0],
  ])('whose events may wait %s ms passes on an allowance of %i ms', (maxWaitMs, expected) => {
    expect(create(0, { maxWaitMs }).queue.extraWaitMs).toBe(expected);
  });
});

describe('the queue for the event loop', () => {
  it('knows its rate only from the starts of the present backlog', () => {
    const loop = new LoopQueue(undefined);
    const events = times(3, () => push(loop, 500));
    expect([loop.isBusy, loop.hasMoved]).toEqual([true, false]);
    // The time counts as at least one slice of 30 ms.
    loop.take(events[0], 500);
    expect([loop.hasMoved, loop.finishedPerSecond]).toEqual([true, 1_000 / 30]);
    push(loop, 550);
    loop.take(events[1], 600);
    expect(loop.finishedPerSecond).toBe(20);
    for (const event of loop.list()) loop.take(event, 600);
    push(loop, 700);
    expect(loop.hasMoved).toBe(false);
  });

  it('halves the weight of starts that are older than a second', () => {
    const loop = new LoopQueue(undefined);
    const events = times(6, () => push(loop));
    for (const event of events.slice(0, 4)) loop.take(event, event === events[3] ? 1_600 : 100);
    expect(loop.finishedPerSecond).toBe(2.5);
    loop.take(events[4], 1_800);
    expect(loop.finishedPerSecond).toBe(3);
  });

  it('is not stuck while events start, and reports room after the last', () => {
    const loop = new LoopQueue(undefined);
    const reports = watchRoom(loop);
    const events = times(2, () => push(loop));
    loop.take(events[0], 900);
    loop.check(900);
    expect([loop.isStuck(1_000), reports.length]).toEqual([false, 0]);
    loop.take(events[1], 1_000);
    expect(reports).toEqual(['room']);
  });
});

describe('a wait for running work', () => {
  it('ends when the last piece has settled, and leaves no timer', async ({ onTestFinished }) => {
    onTestFinished(() => void vi.useRealTimers());
    vi.useFakeTimers();
    const work = new InFlight();
    expect(await work.settled(1_000)).toBe(true);
    work.begin();
    work.track(Promise.reject(new Error('failed')));
    const results = [];
    void work.settled(1_000).then(result => results.push(result));
    await vi.advanceTimersByTimeAsync(999);
    expect([work.size, results.length]).toEqual([1, 0]);
    work.end();
    await vi.advanceTimersByTimeAsync(0);
    expect([results, vi.getTimerCount()]).toEqual([[true], 0]);
  });

  it.for([
    ['fake timers advance', 60_000, 60_000],
    ['fake timers stand still', 1, 0],
  ])('times out if %s', async ([, timeoutMs, advanceMs], { onTestFinished }) => {
    onTestFinished(() => void vi.useRealTimers());
    vi.useFakeTimers();
    const work = new InFlight();
    work.begin();
    const result = work.settled(timeoutMs);
    vi.advanceTimersByTime(advanceMs);
    expect(await result).toBe(false);
  });
});

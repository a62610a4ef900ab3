import { beforeEach, describe, expect, it } from 'vitest';
import { Topic } from '../../../../../lib/runtime/delivery/log/topic.js';
import { Consumer } from '../../../../../lib/runtime/delivery/pacing/consumer.js';
import { afterBoth, Pacer } from '../../../../../lib/runtime/delivery/pacing/pacer.js';
import { WaitBudget } from '../../../../../lib/runtime/delivery/pacing/wait-budget.js';
import { NodeCluster } from '../../../../support/nodes/node-cluster.js';
import { watch } from '../../../../support/nodes/wired-node.js';
import { Clock, isPending, times } from '../../node-lab.js';

class Worker extends Consumer {
  pending = 0;
  isMemoryShort = false;
  polls = 0;
  handlers = Infinity;
  isBehind = (share, unsent) => this.pending + unsent > 100 * share;
  setsPace = () => this.leftBehind === undefined;
  isBlockedBy = callers => callers >= this.handlers;
  describe = () => 'worker';
  poll = () => void this.polls++;
  watch = () => () => this.pending === 0;
  leaveBehind = reason => void (this.leftBehind = reason);
}

let clock, pacer, worker, others, logged, isHandling;
beforeEach(() => {
  [clock, worker, others, logged, isHandling] = [new Clock(), new Worker(), [], [], false];
  const { backpressure } = new NodeCluster().create().parts;
  watch(backpressure, 'add', (since, now, name) => logged.push([now - since, name()]));
  pacer = new Pacer(clock.scheduler, backpressure, () => isHandling);
});

function emit(pending, unsent = 0) {
  worker.pending = pending;
  return pacer.check(new Topic('', 'a'), [worker, ...others], unsent, clock.time);
}

function report(pending, consumer = worker) {
  consumer.pending = pending;
  pacer.update(consumer, clock.time);
}

const waits = (...state) => emit(...state) !== undefined;

describe('an emit', () => {
  it('waits from the limit until half of it is free', async () => {
    expect(waits(100)).toBe(false);
    const wait = emit(100, 1);
    clock.pass(30);
    report(51);
    expect(await isPending(wait)).toBe(true);
    expect(emit(52)).toBe(wait);
    report(50);
    expect(await isPending(wait)).toBe(false);
    expect(logged).toEqual([[30, '"a" for worker']]);
    expect(await isPending(emit(101))).toBe(true);
  });

  it('waits for every consumer that is behind', async () => {
    const first = emit(101);
    others = [Object.assign(new Worker(), { pending: 101 })];
    const second = emit(101);
    report(0);
    expect([await isPending(first), await isPending(second)]).toEqual([false, true]);
    pacer.releaseAll(clock.time);
    expect(await isPending(second)).toBe(false);
  });

  it('does not wait for a consumer that was left behind', () => {
    emit(101);
    worker.leaveBehind('silent');
    report(101);
    expect([pacer.isWaiting(worker), waits(500)]).toEqual([false, false]);
  });

  it.each([false, true])('of the last free handler waits only if memory is short: %s', isMemoryShort => {
    Object.assign(worker, { handlers: 2, isMemoryShort });
    expect([waits(101), waits(102), pacer.isWaiting(worker)]).toEqual([true, isMemoryShort, isMemoryShort]);
  });

  it('waits for both of two promises', async () => {
    const [open, done] = [new Promise(() => undefined), Promise.resolve()];
    for (const pair of [[open, done], [done, open], [undefined, open], [open]])
      expect(await isPending(afterBoth(...pair))).toBe(true);
    expect(afterBoth(done)).toBe(done);
  });
});

describe('after a second of waiting', () => {
  it('the limit is raised to the backlog, until the consumer has caught up', () => {
    emit(200);
    clock.pass(1_000);
    expect([waits(200), waits(201), worker.polls]).toEqual([false, true, 2]);
    report(201);
    expect(pacer.isWaiting(worker)).toBe(true);
    report(200);
    expect(waits(200)).toBe(false);
    report(50);
    expect(waits(101)).toBe(true);
  });

  it.each([
    [499, false],
    [500, true],
    [1_000, true],
  ])('%i ms of waits at the raised limit restore the normal one: %s', (ms, drains) => {
    emit(200);
    clock.pass(1_000);
    emit(201);
    clock.pass(ms);
    report(200);
    expect(waits(200)).toBe(drains);
  });

  it.each([false, true])(
    'callers that kept coming wait when the backlog has doubled (memory short: %s)',
    isMemoryShort => {
      worker.isMemoryShort = isMemoryShort;
      emit(150);
      clock.pass(500);
      emit(200);
      clock.pass(500);
      expect([waits(400), waits(401)]).toEqual([false, true]);
    },
  );

  it.each([
    [200, false],
    [199, true],
  ])('busy handlers go on unless the consumer has progressed, from 200 to %i', (pending, hasProgressed) => {
    isHandling = true;
    emit(200);
    report(pending);
    clock.pass(1_000);
    expect(waits(300)).toBe(hasProgressed);
  });

  it('emits wait again when memory gets short', () => {
    emit(200);
    clock.pass(1_000);
    worker.isMemoryShort = true;
    expect(waits(200)).toBe(true);
  });

  it('held gossip is released without a log line or a raised limit', () => {
    worker.pending = 200;
    times(2, () => {
      pacer.hold(worker, [worker], clock.time);
      clock.pass(500);
    });
    expect([pacer.isWaiting(worker), logged, worker.polls, waits(200)]).toEqual([false, [], 1, true]);
  });
});

it.each([
  ['nothing is finished', 5, () => undefined],
  ['the only handler waits', 5, () => (worker.handlers = 1)],
  ['two callers wait', 5, () => emit(201)],
  ['both handlers wait', 1, () => [emit(201), (worker.handlers = 2)]],
  ['the backlog has shrunk', 1, () => report(199)],
  ['a part of the new events is finished', 6, () => [emit(300), report(250)]],
  ['the consumer is left behind', 1, () => worker.leaveBehind('silent')],
])('if memory is short and %s, a wait lasts %i s', (_, seconds, act) => {
  worker.isMemoryShort = true;
  emit(200);
  act();
  clock.pass(1_000 * seconds - 1);
  expect(pacer.isWaiting(worker)).toBe(true);
  clock.pass(1);
  expect(pacer.isWaiting(worker)).toBe(false);
});

it.each([
  ['half of the listeners have finished', 'slow', {}],
  ['fewer have finished', undefined, { finished: 1 }],
  ['it has nearly finished', undefined, { left: 60 }],
  ['it has finished nothing', undefined, { left: 1_000 }],
  ['callers keep coming', undefined, { isOverloaded: true }],
  ['it has paused', undefined, { slow: { isPaused: () => true } }],
  ['it gets far more events', undefined, { slow: { recentEvents: 1 } }],
  ['the only comparable listener has finished', 'slow', { finished: 1, rest: { watch: () => undefined } }],
])(
  'the verdict on a listener after one second, if %s, is %s',
  (_, verdict, { finished = 2, left = 990, slow, rest, isOverloaded }) => {
    Object.assign(worker, slow);
    others = times(3, i => Object.assign(new Worker(), i > 0 && rest));
    emit(1_000);
    clock.pass(50);
    others.forEach((each, i) => report(i < finished ? 0 : 1, each));
    clock.pass(500);
    if (isOverloaded) emit(1_000);
    report(left);
    clock.pass(450);
    expect(worker.leftBehind).toBe(verdict);
  },
);

describe('the wait budget', () => {
  it.each([
    [400, true],
    [1_000, false],
  ])('for bursts that take the others 100 ms and a listener %i ms lasts: %s', (ms, lasts) => {
    const waitBudget = new WaitBudget();
    expect(times(20, i => waitBudget.charge(i * ms, i * ms + 100, (i + 1) * ms)).at(-1)).toBe(lasts);
  });

  it.each([
    [undefined, false],
    [1e6, true],
  ])('exceeds a second only within a burst (%s ms remain)', (remainingMs, lasts) => {
    const waitBudget = new WaitBudget();
    expect(waitBudget.charge(0, Infinity, 1_000, remainingMs)).toBe(true);
    expect(waitBudget.charge(1_000, 0, 3_000)).toBe(lasts);
  });
});

it('holding back gossip does not end at a raised backlog limit, and leaves that limit unchanged', () => {
  emit(200);
  clock.pass(1_000);
  pacer.hold(worker, [worker], clock.time);
  report(190);
  expect(pacer.isWaiting(worker)).toBe(true);
  clock.pass(1_000);
  expect(waits(200)).toBe(false);
});

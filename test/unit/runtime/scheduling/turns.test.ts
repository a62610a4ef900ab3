import { beforeEach, describe, expect, it } from 'vitest';
import { HandlerScheduler } from '../../../../lib/runtime/scheduling/handler-scheduler.js';
import { HandlerCost } from '../../../../lib/runtime/scheduling/time-slice.js';
import { times } from '../backlog/lab.js';

let now, reactions, turns, scheduler, slice, steps, source;

beforeEach(() => {
  [now, reactions, turns, steps, source] = [0, [], [], [], undefined];
  const clock = {
    now: () => now,
    afterReactions: callback => reactions.push(callback),
    endOfTurn: callback => turns.push(callback),
  };
  scheduler = new HandlerScheduler(clock, () => source);
  ({ slice } = scheduler);
});

const note = step => () => void steps.push(step);
const measured = (ms, isNestEvent = false) => Object.assign(new HandlerCost(isNestEvent), { ms, isMeasured: true });

function handle(ms, cost = new HandlerCost(), isInputUrgent = false) {
  slice.beforeHandler(cost, isInputUrgent);
  now += ms;
  slice.afterHandler();
}

function react() {
  while (reactions.length > 0) reactions.shift()();
}

function run(ms, cost) {
  handle(ms, cost);
  react();
}

function turn(ms = 0) {
  now += ms;
  for (const callback of turns.splice(0)) callback();
  react();
}

const reopen = () => times(2, () => turn());

describe('a time slice', () => {
  it('watches for the end of the turn from 10 ms on, once, and then begins anew', () => {
    const watches = [9, 1, 19].map(ms => {
      run(ms);
      return turns.length;
    });
    expect(watches).toEqual([0, 1, 1]);
    turn();
    run(29);
    expect(slice.state).toBe('open');
    run(1);
    expect(slice.state).toBe('yielding');
  });

  it('yields to endless input for 30 ms', () => {
    source = { hasInput: () => true, beforeHandlers() {}, afterHandlers() {} };
    now = 1_000;
    run(30);
    times(29, () => turn(1));
    // A handler that had to start anyway does not extend the pause.
    run(0);
    expect(slice.state).toBe('yielding');
    turn(1);
    expect(slice.state).toBe('open');
  });

  it('grows to at most a second, and only for one turn', () => {
    const grow = () =>
      times(2, () => {
        run(1_000);
        turn(5_000);
      });
    grow();
    run(999);
    expect(slice.state).toBe('open');
    run(1);
    expect(slice.state).toBe('yielding');
    turn(5_000);
    turn();
    run(30);
    expect(slice.state).toBe('yielding');
  });

  it.each([
    [false, 10],
    [true, 1],
  ])('with urgent input (%s) has batches of %i handlers of 10 ms, and measures each once', (isUrgent, count) => {
    run(10);
    // The writes after a batch are no pause.
    turn(25);
    const states = times(12, () => {
      handle(0, measured(10), isUrgent);
      return slice.state;
    });
    expect([states.indexOf('measuring') + 1, reactions.length]).toEqual([count, 1]);
  });

  it('raises an expected time at once, and lowers it gradually', () => {
    const cost = new HandlerCost();
    const expected = [20, 0, 0].map(ms => {
      run(ms, cost);
      return cost.ms;
    });
    expect(expected).toEqual([20, 16, 12.8]);
  });

  it('counts the time of handlers as slow from a mean of 0.1 ms', () => {
    run(0.125);
    times(2, () => handle(0.0625));
    react();
    expect(slice.slowMs).toBe(0.125);
  });
});

describe('the scheduler', () => {
  it('keeps an order for each sender and lane', () => {
    run(30);
    scheduler.waitInOrder('a', { start() {} }, 'chat');
    const follows = () => [['a', 'chat'], ['a'], ['b', 'chat']].map(args => scheduler.mustFollow(...args));
    expect(follows()).toEqual([true, false, false]);
    reopen();
    expect(follows()).toEqual([false, false, false]);
  });

  it('gives quick senders as much time as a slow one', () => {
    run(30);
    const costs = { slow: 4, quick: 1 };
    for (const [sender, ms] of Object.entries(costs)) {
      const start = () => {
        steps.push(sender[0]);
        handle(0, measured(ms));
      };
      times(8 / ms, () => scheduler.waitInOrder(sender, { start }));
    }
    reopen();
    expect(steps.join('')).toBe('sqqqqsqqqq');
  });

  it('lets other senders in between messages that start no handler', () => {
    run(30);
    times(300, () => scheduler.waitInOrder('a', { start: note('a') }));
    scheduler.waitInOrder('b', { start: note('b') });
    reopen();
    expect(steps.indexOf('b')).toBe(100);
  });

  it.each([
    [true, ['event', 'callbacks', 'reply']],
    [false, ['event', 'reply', 'callbacks']],
  ])("holds a reply back only for the promise callbacks of Nest's event handlers (%s)", (isNestEvent, expected) => {
    run(30);
    const start = () => {
      steps.push('event');
      reactions.push(note('callbacks'));
      handle(0, measured(0.1, isNestEvent));
    };
    scheduler.waitInOrder('a', { start });
    scheduler.waitInOrder('a', { start: note('reply'), isReply: true });
    reopen();
    expect(steps).toEqual(expected);
  });

  it("calls back after a sender's messages in all lanes, or at once", () => {
    run(30);
    for (const lane of ['', 'chat']) scheduler.waitInOrder('a', { start: note(`a${lane}`) }, lane);
    for (const sender of 'ab') scheduler.afterSender(sender, note(`after ${sender}`));
    reopen();
    expect(steps).toEqual(['after b', 'a', 'achat', 'after a']);
  });

  it('calls back after the messages of each sender in one lane', () => {
    run(30);
    for (const sender of 'abc') scheduler.waitInOrder(sender, { start: note(sender) }, sender === 'b' ? '' : 'chat');
    scheduler.afterWaiting(note('gap'), 'chat');
    reopen();
    expect(steps).toEqual(['a', 'gap', 'b', 'c', 'gap']);
  });

  it.each([
    ['afterSender', () => scheduler.afterSender('a', note('after'))],
    ['afterWaiting', () => scheduler.afterWaiting(note('after'), '')],
    ['hasReadyFrom', () => scheduler.hasReadyFrom(0) && reactions.push(note('after'))],
  ])('%s() counts a message that awaits a measurement', (_, call) => {
    handle(0);
    scheduler.deliver(() => scheduler.waitInOrder('a', { start: note('a'), since: 0 }));
    call();
    react();
    expect(steps).toEqual(['a', 'after']);
  });

  it('dates a wait from the oldest message that only the event loop holds back', () => {
    run(30);
    for (const place of [{}, { since: 1, handlers: { isLimited: true } }])
      scheduler.waitInOrder('a', { start() {}, ...place });
    expect([scheduler.waitingSince('a'), scheduler.hasReadyFrom(9)]).toEqual([undefined, false]);
    for (const since of [2, 3]) scheduler.waitInOrder('a', { start() {}, since });
    expect([scheduler.waitingSince('a'), scheduler.hasReadyFrom(1), scheduler.hasReadyFrom(2)]).toEqual([
      2,
      false,
      true,
    ]);
  });

  it('tells the source before waiting handlers start, and when it takes messages again', () => {
    source = { hasInput: () => false, beforeHandlers: note('before'), afterHandlers: note('after') };
    handle(30);
    scheduler.waitInOrder('a', { start: () => handle(0) });
    react();
    expect(steps.splice(0)).toEqual(['after']);
    reactions.push(note('measuring'));
    times(2, () => turns.shift()());
    react();
    expect(steps).toEqual(['before', 'measuring', 'after']);
  });
});

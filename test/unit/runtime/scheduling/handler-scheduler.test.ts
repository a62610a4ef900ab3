// On a real event loop, a handler's time is known only after its promise callbacks. Simulated nodes have none.
import { beforeEach, expect, it } from 'vitest';
import { ArrivingBurst } from '../../../../lib/runtime/scheduling/arriving-burst.js';
import { HandlerScheduler } from '../../../../lib/runtime/scheduling/handler-scheduler.js';
import { HandlerCost } from '../../../../lib/runtime/scheduling/time-slice.js';

let clock, now, reactions, turns, scheduler, started, parked, owedMs;

beforeEach(() => {
  [now, owedMs, reactions, turns, started, parked] = [0, 0, [], [], [], []];
  clock = {
    now: () => now,
    afterReactions: callback => reactions.push(callback),
    endOfTurn: callback => turns.push(callback),
  };
  scheduler = new HandlerScheduler(clock);
});

function start({ id, cost, ms }) {
  scheduler.slice.beforeHandler(cost);
  started.push(id);
  owedMs += ms;
  scheduler.slice.afterHandler();
}

function receive(message) {
  if (!scheduler.mustWait('a')) return start(message);
  parked.push(message.id);
  scheduler.waitInOrder('a', { start: () => start(message), since: now });
}

function deliver(count, cost, ms) {
  const first = new Set([...started, ...parked]).size;
  for (let i = 0; i < count; i++) scheduler.deliver(receive, { id: first + i, cost, ms });
}

/** Runs the promise callbacks, in which the handlers take their time. Returns the number of batches. */
function react() {
  let batches = 0;
  for (; reactions.length > 0; batches++) {
    now += owedMs;
    owedMs = 0;
    reactions.shift()();
  }
  return batches;
}

function turn() {
  for (const callback of turns.splice(0)) callback();
  react();
}

const upTo = count => Array.from({ length: count }, (_, i) => i);

it('a lone handler starts at once, and asks for no turn', () => {
  deliver(1, new HandlerCost(), 1);
  expect(started).toEqual([0]);
  react();
  expect(turns).toEqual([]);
});

it('quick handlers start in large batches, and never enter a backlog', () => {
  deliver(2_000, new HandlerCost(), 0.003);
  expect(react()).toBeLessThan(140);
  expect([started, parked]).toEqual([upTo(2_000), []]);
});

it('slow handlers start in batches of 100 ms, and yield for two turns after each', () => {
  deliver(30, new HandlerCost(), 10);
  // The first one runs alone.
  expect([react(), started.length, parked.length]).toEqual([2, 11, 19]);
  turn();
  expect(started).toHaveLength(11);
  turn();
  expect(started).toEqual(upTo(21));
});

it('they yield for longer while input is unread', () => {
  let unreadTurns = 4;
  const source = { hasInput: () => unreadTurns-- > 0, beforeHandlers() {}, afterHandlers() {} };
  scheduler = new HandlerScheduler(clock, () => source);
  deliver(30, new HandlerCost(), 10);
  react();
  for (const _ of upTo(4)) turn();
  expect(started).toHaveLength(11);
  turn();
  expect(started).toHaveLength(21);
});

it('a slow handler is not taken for quick because it shares its batches with quick ones', () => {
  const [quick, slow] = [new HandlerCost(), new HandlerCost()];
  for (const _ of upTo(20)) {
    deliver(15, quick, 0.01);
    deliver(1, slow, 50);
  }
  react();
  while (started.length < 320) turn();
  expect(slow.ms).toBeGreaterThan(10 * quick.ms);
});

it.each([
  ['of another pattern', { isSame: false, pauseMs: 0, starts: 1 }],
  ['after a pause', { isSame: true, pauseMs: 20, starts: 1 }],
  ['in the middle of a burst', { isSame: true, pauseMs: 0, starts: 16 }],
])('quick handlers let only a few slow ones start together %s', (_, { isSame, pauseMs, starts }) => {
  const cost = new HandlerCost();
  deliver(500, cost, 0.003);
  react();
  now += pauseMs;
  deliver(100, isSame ? cost : new HandlerCost(), 100);
  react();
  expect(started).toHaveLength(500 + starts);
  turn();
  turn();
  expect(started).toHaveLength(500 + starts + 1);
});

it('a message that arrives on its own does not pass those that await a measurement', () => {
  const cost = new HandlerCost();
  deliver(3, cost, 1);
  receive({ id: 3, cost, ms: 1 });
  react();
  expect(started).toEqual(upTo(4));
});

it.each([
  { others: 'HTTP', starts: [11, 10, 20] },
  { others: 'another node', starts: [11, 10, 10] },
])('a slice grows only if the rest of the process keeps taking long: %j', ({ others, starts }) => {
  const { slice } = new HandlerScheduler(clock);
  deliver(100, new HandlerCost(), 10);
  react();
  const counts = [started.splice(0).length];
  for (const _ of upTo(2)) {
    if (others !== 'HTTP') slice.beforeHandler(new HandlerCost());
    now += 200;
    if (others !== 'HTTP') slice.afterHandler();
    react();
    turn();
    counts.push(started.splice(0).length);
  }
  expect(counts).toEqual(starts);
});

/** Lets handlers use up a slice, and returns how long they then yield while a sender's windows arrive, ms. */
function measurePause({ handlerMs = 10, messages = 20, bytes = 2_000, arrivalsMs = [0], handlers = undefined }) {
  const cost = Object.assign(new HandlerCost(), { ms: handlerMs, isMeasured: true });
  // The first handler is a batch of its own, and the last one waits.
  deliver(2 + Math.min(16, 100 / handlerMs), cost, handlerMs);
  react();
  const [yieldedAt, count] = [now, started.length];
  for (let ms = 0; ; ms++) {
    now = yieldedAt + ms;
    for (const _ of upTo(arrivalsMs.includes(ms) ? messages : 0))
      scheduler.waitInOrder('a', { start() {}, since: now, bytes, handlers });
    turn();
    if (started.length > count) return ms;
  }
}

it.each([
  ['nothing arrives', { arrivalsMs: [] }, 1],
  ['small events arrive', { bytes: 1_600 }, 1],
  ['a window arrives', {}, 10],
  ['the next window arrives in time', { arrivalsMs: [0, 10] }, 20],
  ['the next window is late', { arrivalsMs: [0, 11] }, 10],
  ['windows keep arriving', { arrivalsMs: upTo(200) }, 100],
  ['a window holds little work', { messages: 4, bytes: 10_000 }, 5],
  ['a steady feed of large events arrives', { messages: 1, bytes: 200_000, arrivalsMs: [0, 10, 20] }, 2],
  ['a window arrives after a short slice', { handlerMs: 2.5, messages: 100 }, 1],
  ['a window arrives after a long slice', { handlerMs: 3, messages: 100 }, 10],
  ['quick events keep arriving', { handlers: { cost: { ms: 0.01 } }, arrivalsMs: upTo(200) }, 2],
])('handlers wait for the rest of a burst, within bounds: %s', (_, input, pauseMs) => {
  expect(measurePause(input)).toBe(pauseMs);
});

it('handlers do not wait for a burst on a clock that stands still', () => {
  deliver(100, new HandlerCost(), 10);
  react();
  const count = started.length;
  scheduler.waitInOrder('a', { start() {}, since: now, bytes: 40_000 });
  turn();
  turn();
  expect(started.length).toBeGreaterThan(count);
});

it.each([
  { afterMs: 299, workMs: 199, waits: false },
  { afterMs: 300, workMs: 199, waits: true },
  { afterMs: 299, workMs: 200, waits: true },
])('a feed that may be steady is waited for only once in 300 ms: %j', ({ afterMs, workMs, waits }) => {
  const burst = new ArrivingBurst();
  const answers = [0, afterMs].map(at => {
    burst.beginPause(100, at);
    burst.add(40_000, workMs, at);
    return burst.isExpected(at + 1);
  });
  expect(answers).toEqual([true, waits]);
});

// On a real event loop, a handler's time is known only after its promise callbacks. Simulated nodes have none.
import { beforeEach, expect, it } from 'vitest';
import { HandlerScheduler } from '../../../../lib/runtime/handlers/scheduling/handler-scheduler.js';
import { HandlerCost } from '../../../../lib/runtime/handlers/scheduling/time-slice.js';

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
  scheduler.source = { hasInput: () => unreadTurns-- > 0, beforeHandlers() {}, afterHandlers() {} };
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

const countNextSlice = () => {
  const before = started.length;
  turn();
  turn();
  return started.length - before;
};

it.each([
  { bytes: 40_000, behindMs: 50, batch: 3 },
  { bytes: 40_000, behindMs: 60_000, batch: 3 },
  { bytes: 30_000, behindMs: 300, batch: 10 },
  { bytes: 40_000, behindMs: 49, batch: 10 },
])('a slice is short only after a sender that is behind has added many bytes: %j', ({ bytes, behindMs, batch }) => {
  deliver(30, new HandlerCost(), 10);
  react();
  scheduler.waitInOrder('a', { start() {}, since: now + behindMs, bytes });
  expect([countNextSlice(), countNextSlice()]).toEqual([batch, Math.min(10, 19 - batch)]);
});

it.each([
  { arrivalsMs: [0, 900, 1_800, 2_700, 2_999], batch: 3 },
  { arrivalsMs: [0, 900, 1_800, 2_700, 3_000], batch: 10 },
  { arrivalsMs: [0, 900, 1_800, 2_700, 3_699], batch: 10 },
  { arrivalsMs: [0, 900, 1_800, 2_700, 3_700], batch: 3 },
])('slices are long again once a burst has lasted 3 s without a gap of 1 s: %j', ({ arrivalsMs, batch }) => {
  deliver(100, new HandlerCost(), 10);
  react();
  const firstAt = now + 100;
  const counts = arrivalsMs.map(ms => {
    scheduler.waitInOrder('a', { start() {}, since: firstAt + ms, bytes: 40_000 });
    return countNextSlice();
  });
  expect(counts).toEqual([3, 3, 3, 3, batch]);
});

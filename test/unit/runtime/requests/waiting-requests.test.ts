import { describe, expect, it, vi } from 'vitest';
import { Log } from '../../../../lib/shared/log.js';
import { handlerName } from '../../../../lib/runtime/messaging/messages.js';
import { Scheduler } from '../../../../lib/runtime/messaging/scheduler.js';
import { WaitingRequests } from '../../../../lib/runtime/requests/waiting-requests.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

const NAME = handlerName('', 'job');

function setUp(onStart = _request => {}) {
  const network = new VirtualNetwork();
  const [started, warnings, events] = [[], [], []];
  const turns = new Set();
  const loop = {
    isOpen: true,
    hasEvents: false,
    mustFollow: () => loop.hasEvents,
    mustWait: () => loop.hasEvents || !loop.isOpen,
    wait: turn => turns.add(turn),
    waitInOrder: (_sender, place) => events.push(place),
  };
  const [publish, send] = [vi.fn<() => void>(), vi.fn<() => void>()];
  const parts = {
    diagnostics: { publish },
    handlerScheduler: loop,
    messenger: { self: { id: 'self' }, send },
    scheduler: new Scheduler(network),
    settings: { logger: new Log({ warn: line => warnings.push(line) }, []) },
  };
  const waiting = new WaitingRequests(parts, request => {
    request.startedAt = network.now();
    started.push(request.id);
    onStart(request);
  });
  let lastId = 0;
  function add(registration, { from = 'caller', length = 0 } = {}) {
    const request = { id: ++lastId, name: 'job', from: { id: from }, registration, payload: { length } };
    waiting.add(request, NAME);
    return request;
  }
  function giveUp(request) {
    waiting.recordGivenUp(request);
    waiting.remove(request);
    waiting.releaseSlot(request);
  }
  return { network, started, warnings, events, turns, loop, publish, send, waiting, add, giveUp };
}

const times = (count, make) => Array.from({ length: count }, make);

it('requests take free slots in order, and are counted while they wait', () => {
  const { started, waiting, add, giveUp } = setUp();
  let count = 0;
  const handler = { concurrency: 2, waiting: { begin: () => count++, end: () => count-- } };
  const requests = times(5, () => add(handler));
  expect([started, count, waiting.list().length]).toEqual([[1, 2], 3, 3]);
  giveUp(requests[2]);
  expect([started, count]).toEqual([[1, 2], 2]);
  for (let i = 0; i < 2; i++) giveUp(requests[0]);
  expect([started, count, waiting.list().length, waiting.shed]).toEqual([[1, 2, 4], 1, 1, 1]);
});

it('synchronous handlers that have waited run one after the other, not inside each other', () => {
  const steps = [];
  const lab = setUp(request => {
    if (request.id === 1) return;
    lab.waiting.releaseSlot(request);
    steps.push(request.id);
  });
  const handler = { concurrency: 1 };
  const [first] = times(4, () => lab.add(handler));
  lab.waiting.releaseSlot(first);
  expect(steps).toEqual([2, 3, 4]);
});

it("a request follows its caller's earlier events, and does not start if it was given up meanwhile", () => {
  const { started, events, loop, add, giveUp } = setUp();
  const handler = { concurrency: Infinity };
  loop.hasEvents = true;
  giveUp(add(handler));
  add(handler);
  expect(started).toEqual([]);
  for (const { start } of events) start();
  expect(started).toEqual([2]);
});

describe('while the event loop is busy', () => {
  it('a new request does not pass a waiting one', () => {
    const { started, loop, add } = setUp();
    const handler = { concurrency: Infinity };
    loop.isOpen = false;
    add(handler);
    loop.isOpen = true;
    add(handler);
    expect(started).toEqual([1, 2]);
  });

  it.each([
    [499, 1, true],
    [500, 2, false],
  ])("after %i ms, the turn of the later request's handler starts request %i", (ms, id, hasMore) => {
    const { network, started, turns, loop, add } = setUp();
    network.advance(1_000);
    loop.isOpen = false;
    times(2, () => add({ concurrency: Infinity }));
    network.advance(ms);
    expect([[...turns][1].startNext(), started]).toEqual([hasMore, [id]]);
  });

  it('a request that lacks a slot takes no turn from another handler, and an empty queue starts nothing', () => {
    const { started, turns, loop, add } = setUp();
    const full = { concurrency: 1 };
    times(2, () => add(full));
    loop.isOpen = false;
    add({ concurrency: Infinity });
    const [turn, ...others] = turns;
    expect([turn.startNext(), turn.startNext(), started, others]).toEqual([false, false, [1, 3], []]);
  });

  it.each([
    [Infinity, 70],
    [2, undefined],
  ])(
    'a queue with a concurrency of %d and a running handler waits for the loop alone since %s',
    (concurrency, since) => {
      const { network, turns, loop, add } = setUp();
      const handler = { concurrency };
      add(handler);
      network.advance(70);
      loop.isOpen = false;
      add(handler);
      expect([...turns].map(({ waitingSince }) => waitingSince)).toEqual([since]);
    },
  );

  it.each([
    { reports: 2 },
    { from: 'self', reports: 0 },
    { concurrency: 5, reports: 0 },
    { isOverloaded: true, reports: 0 },
  ])("another node's large request is limited, unless slots or an overload decide the order: %j", each => {
    const { network, loop, send, add, giveUp } = setUp();
    const handler = { concurrency: each.concurrency ?? Infinity };
    loop.isOpen = false;
    const earlier = add(handler);
    if (each.isOverloaded) network.advance(100);
    giveUp(earlier);
    giveUp(add(handler, { from: each.from, length: 300_000 }));
    expect(send).toHaveBeenCalledTimes(each.reports);
  });
});

describe('requests that are given up', () => {
  it('are published with their wait', () => {
    const { network, publish, loop, add, giveUp } = setUp();
    loop.isOpen = false;
    network.advance(1_000);
    const request = add({ concurrency: 1 });
    network.advance(30);
    giveUp(request);
    expect(publish.mock.calls).toEqual([[{ subject: 'shed', member: 'caller', pattern: 'job', waitedMs: 30 }]]);
  });

  it.each([
    { count: 10, eventsMs: 0, sign: 'callers give up before their requests start' },
    { count: 10, eventsMs: 50, sign: 'callers give up before their requests start' },
    { count: 10, eventsMs: 51, sign: "wait behind the callers' earlier events" },
    { count: 10, eventsMs: 100, sign: "wait behind the callers' earlier events" },
    { count: 9, eventsMs: 0 },
    { count: 10, eventsMs: 0, isSlotHeld: true },
  ])('after 100 ms draw one warning from the tenth on, which names the longer wait: %j', each => {
    const { network, warnings, events, loop, add, giveUp } = setUp();
    const handler = { concurrency: 1, meter: { labels: { pattern: 'jobs.*' } } };
    if (each.isSlotHeld) add(handler);
    network.advance(1_000);
    Object.assign(loop, { isOpen: false, hasEvents: true });
    const requests = times(each.count, () => add(handler));
    network.advance(each.eventsMs);
    if (each.eventsMs < 100) for (const { start } of events) start();
    network.advance(100 - each.eventsMs);
    requests.forEach(giveUp);
    expect(warnings).toEqual(Array(each.sign ? 1 : 0).fill(expect.stringMatching(`"jobs\\.\\*".*${each.sign}`)));
  });
});

it('a queue that keeps growing draws a warning before any caller gives up', () => {
  let running;
  const { network, warnings, waiting, add } = setUp(request => (running = request));
  const handler = { concurrency: 1 };
  const counts = times(7, () => {
    times(6, () => add(handler));
    network.advance(1_000);
    waiting.releaseSlot(running);
    return warnings.length;
  });
  expect(counts).toEqual([0, 0, 0, 0, 0, 1, 1]);
  expect(warnings[0]).toMatch(/"job".*keeps growing/);
});

describe('stuck handlers', () => {
  it('are reported once a minute while requests wait for their slots, and show in the statistics', () => {
    const { network, warnings, add, giveUp } = setUp();
    const handler = { concurrency: 2, meter: { labels: { pattern: 'job' } } };
    const requests = times(5, () => Object.assign(add(handler), { isCancelled: true }));
    expect([9_500, 1_000, 59_000, 1_000].map(ms => (network.advance(ms), warnings.length))).toEqual([0, 1, 1, 2]);
    expect(warnings[0]).toMatch(/"job" are stuck: all 2 still run.* 3 requests wait.*GWYH_HANDLER_STUCK/);
    expect(handler.meter.slots.countStuck(network.now())).toBe(2);
    requests.slice(2).forEach(giveUp);
    network.advance(120_000);
    expect(warnings).toHaveLength(2);
  });

  it('are reported as soon as a request has to wait', () => {
    const { network, warnings, add } = setUp();
    const handler = { concurrency: 1 };
    add(handler).isCancelled = true;
    network.advance(10_000);
    add(handler);
    expect(warnings).toEqual([expect.stringContaining('GWYH_HANDLER_STUCK')]);
  });
});

import { beforeEach, describe, expect, it } from 'vitest';
import {
  BACKLOG_BYTES,
  EVENTS_AT_ONCE,
  MAX_EVENTS,
  SMALL_BYTES,
  TURN_MS,
} from '../../../../../lib/runtime/messaging/pump/engine-pump.js';
import { READS_PER_TURN } from '../../../../../lib/runtime/messaging/pump/input-wait.js';
import { HandlerCost } from '../../../../../lib/runtime/scheduling/time-slice.js';
import { watch } from '../../../../support/nodes/wired-node.js';
import { isPending, times } from '../../node-lab.js';
import { PumpLab } from './lab.js';

const LARGE_BYTES = SMALL_BYTES + 1;

let lab, pump, socket;
function start(options) {
  lab = new PumpLab(options);
  ({ pump, socket } = lab);
}
beforeEach(() => start());

it.each([
  ['small, on a quiet node,', 1, () => lab.receive(1, SMALL_BYTES)],
  ['large', 0, () => lab.receive(1, LARGE_BYTES)],
])('a datagram that is %s is fed at once, and drained then (%i) or with its turn', (_, count, act) => {
  lab.queueDatagrams();
  lab.queueEvents();
  act();
  expect([lab.received, socket.sent, lab.heard, lab.turns.length]).toEqual([1, count, count, 1 - count]);
  lab.endTurn();
  expect([socket.sent, lab.heard]).toEqual([1, 1]);
});

describe('a message of a peer', () => {
  beforeEach(() => lab.connect());

  it('skips sending, unless a full socket waits for its retry', () => {
    lab.queueDatagrams();
    lab.receiveMessage();
    expect([lab.heard, socket.sent]).toEqual([1, 0]);
    socket.queuedBytes = Infinity;
    pump.drain();
    socket.queuedBytes = 0;
    lab.receiveMessage();
    expect(lab.hooks.beforeSend).toBe(2);
  });

  it.each([
    ['alone', () => undefined],
    ['on a busy node', () => pump.drainAfterCommand()],
  ])('that asks for a prompt ack %s gets it after the handlers', (_, act) => {
    act();
    lab.receiveMessage('urgentEvent');
    lab.endTurn();
    expect([lab.heard, socket.sent, lab.isIdle]).toEqual([1, 0, true]);
    lab.react();
    expect([socket.sent, lab.isIdle]).toEqual([1, false]);
  });

  it('gets no prompt ack once the pump has stopped', () => {
    lab.receiveMessage('urgentEvent');
    pump.stop();
    lab.react();
    expect(socket.sent).toBe(0);
  });

  it('causes another drain if its prompt ack raises events', () => {
    lab.receiveMessage('urgentEvent');
    lab.queueEvents();
    lab.react();
    lab.endTurn();
    expect(lab.heard).toBe(2);
  });

  it('moves the timer earlier only after the handlers, and later at once', () => {
    lab.setDeadline(lab.time + 5);
    lab.receiveMessage();
    expect(lab.isIdle).toBe(true);
    lab.react();
    expect(lab.deadlines).toEqual([lab.engine.deadline()]);
    lab.setDeadline(lab.time + 6);
    lab.receiveMessage();
    expect(lab.deadlines).toEqual([lab.engine.deadline()]);
  });
});

describe('the dispatch', () => {
  it.each([
    [{ type: 'unicast', length: LARGE_BYTES }, 2],
    [{ type: 'unicast', length: SMALL_BYTES }, EVENTS_AT_ONCE],
    [{ type: 'broadcast', length: LARGE_BYTES }, EVENTS_AT_ONCE],
  ])('takes events like %j %i at a time, also if the pump is drained meanwhile', (event, count) => {
    lab.queueEvents(200, event);
    times(2, () => pump.drain());
    expect([lab.heard, lab.reactions.length]).toEqual([count, 1]);
    lab.react();
    expect(lab.heard).toBe(200);
  });

  it('takes all at once if the network cannot yield', () => {
    start({ hasReactions: false });
    lab.queueEvents(200);
    pump.drain();
    expect(lab.heard).toBe(200);
  });

  it('ends when the pump stops', () => {
    lab.queueEvents(2);
    lab.onEvent = () => pump.stop();
    pump.drain();
    expect(lab.heard).toBe(1);
  });

  it('lets the event loop run although its handlers send', () => {
    lab.queueEvents(3 * EVENTS_AT_ONCE);
    lab.onEvent = () => {
      lab.time += TURN_MS / EVENTS_AT_ONCE;
      pump.drainAfterEmit(1);
    };
    pump.drain();
    lab.react();
    expect(lab.heard).toBe(EVENTS_AT_ONCE);
    times(20, () => [lab.endTurn(), lab.react()]);
    expect(lab.heard).toBe(3 * EVENTS_AT_ONCE);
  });

  it.each([
    [TURN_MS - 1, 0, 2],
    [TURN_MS, 0, 1],
    [TURN_MS - 1, 20, 2],
  ])(
    'pauses while a handler is measured: after %i ms, and %i more in the handler, has %i events',
    (ms, slowMs, heard) => {
      const { slice } = pump.handlers;
      slice.slowMs = 20;
      lab.onEvent = () => {
        if (lab.heard > 1) return;
        lab.time += ms;
        slice.beforeHandler(new HandlerCost());
        lab.time += slowMs;
        slice.afterHandler();
      };
      lab.queueEvents(2);
      times(2, () => pump.drain());
      expect(lab.heard).toBe(1);
      lab.react();
      expect(lab.heard).toBe(heard);
      lab.endTurn();
      lab.queueEvents();
      pump.afterHandlers();
      expect([lab.heard, lab.turns]).toEqual([2, []]);
    },
  );

  it('tells the handlers of input: once after a full read, and while events or datagrams wait', () => {
    const hasInputAfter = reads => {
      lab.receive(reads, LARGE_BYTES);
      return pump.hasInput();
    };
    expect([READS_PER_TURN - 1, READS_PER_TURN, 0].map(hasInputAfter)).toEqual([false, true, false]);
    lab.queueEvents(MAX_EVENTS);
    expect(hasInputAfter(1)).toBe(true);
    times(MAX_EVENTS, () => lab.engine.nextEvent());
    expect(hasInputAfter(0)).toBe(true);
    pump.stop();
    expect(hasInputAfter(0)).toBe(false);
  });
});

describe('a reader', () => {
  let reading;
  beforeEach(() => {
    lab.connect();
    reading = pump.whenInputHandled();
  });

  it('waits for the events that have arrived, and for the rest of a full read', async () => {
    lab.endTurn();
    lab.receive(READS_PER_TURN, LARGE_BYTES);
    lab.endTurn();
    expect(await isPending(reading)).toBe(true);
    lab.queueEvents();
    lab.endTurn();
    expect([await isPending(reading), lab.heard, pump.whenInputHandled()]).toEqual([false, 1, undefined]);
  });

  it.each([
    ['an event', () => [lab.queueEvents(), pump.drain()]],
    ['waiting handlers', () => pump.beforeHandlers()],
  ])('is not held if it runs for %s', (_, act) => {
    act();
    expect(pump.whenInputHandled()).toBeUndefined();
    lab.react();
    expect(pump.whenInputHandled()).toBe(reading);
  });
});

const takeForEach = ms => watch(lab.engine, 'receive', () => (lab.time += ms));

describe('an input backlog', () => {
  beforeEach(() => start({ hasReactions: false }));

  it('is opened in several turns, which count as one wait', () => {
    takeForEach(1);
    lab.receive(3 * TURN_MS);
    expect([lab.received, pump.metrics.backlogBytes]).toEqual([TURN_MS, 2 * TURN_MS * 10]);
    lab.endTurn();
    expect(lab.received).toBe(2 * TURN_MS);
    lab.endTurns();
    expect([pump.metrics.backlogBytes, lab.waits]).toEqual([0, [2 * TURN_MS, 3 * TURN_MS]]);
    watch(lab.engine, 'receive', () => lab.cpuMs++);
    lab.receive();
    lab.endTurn();
    expect(lab.waits.at(-1)).toBe(1);
  });

  it('waits until pending events are dispatched', () => {
    lab.time = 50;
    lab.queueEvents(MAX_EVENTS);
    lab.receive();
    lab.endTurn();
    expect([lab.heard, lab.received]).toEqual([MAX_EVENTS, 0]);
    lab.time += 3;
    lab.endTurn();
    expect(lab.inputWaits).toEqual([3]);
  });

  it('is bounded, and what is dropped is counted', () => {
    takeForEach(TURN_MS);
    lab.receive(12, 2 ** 20);
    expect(pump.metrics).toEqual({ backlogBytes: BACKLOG_BYTES, 'drop.backlog_full': 3 });
    lab.endTurns();
    expect(lab.received).toBe(9);
  });
});

describe('the engine learns how long the process was busy', () => {
  it('with handlers, and with their promise callbacks', () => {
    lab.onEvent = () => (lab.time += 30);
    lab.queueEvents();
    lab.receive();
    lab.time += 12;
    lab.react();
    expect(lab.waits).toEqual([42]);
  });

  it('only every 250 ms for single events', () => {
    function receive(events) {
      lab.time++;
      lab.queueEvents(events);
      lab.receive();
      lab.react();
    }
    times(2_500, () => receive(1));
    expect(lab.waits).toHaveLength(10);
    receive(2);
    expect(lab.waits).toHaveLength(11);
  });
});

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { BroadcastQueue } from '../../../../../lib/runtime/messaging/pump/broadcast-queue.js';
import { BYTES_AT_ONCE, DATAGRAMS_AT_ONCE } from '../../../../../lib/runtime/messaging/pump/datagram-sender.js';
import {
  BURST_GAP_MS,
  GATHER_BYTES,
  GATHER_MS,
  SMALL_BYTES,
} from '../../../../../lib/runtime/messaging/pump/engine-pump.js';
import { watch } from '../../../../support/nodes/wired-node.js';
import { isPending, times } from '../../node-lab.js';
import { PumpLab } from './lab.js';

let lab, pump, engine, socket;
beforeEach(() => {
  lab = new PumpLab();
  ({ pump, engine, socket } = lab);
});

/** An event that makes one datagram. */
function emit(bytes = 10) {
  engine.beginDirectEvent(lab.time);
  lab.queueDatagrams();
  pump.drainAfterEmit(bytes);
}

const progress = () => ({ sent: socket.sent, reactions: lab.reactions.length, turns: lab.turns.length });

describe('on a quiet node', () => {
  it('a small event leaves at once, sets the timer, and checks the watch of the loop', () => {
    pump.loopWatch = { check: vi.fn<() => void>(), stop: vi.fn<() => void>() };
    lab.setDeadline(500);
    emit(SMALL_BYTES);
    expect([progress(), lab.deadlines]).toEqual([{ sent: 1, reactions: 0, turns: 0 }, [500]]);
    pump.stop();
    expect(lab.isIdle).toBe(true);
    for (const method of Object.values(pump.loopWatch)) expect(method).toHaveBeenCalledOnce();
  });

  it('the events that directly follow leave together, after the promise callbacks', () => {
    times(3, () => emit());
    expect(progress()).toEqual({ sent: 1, reactions: 1, turns: 0 });
    lab.react();
    expect(socket.sent).toBe(3);
  });

  it('a large event waits for the end of the turn', () => {
    emit(SMALL_BYTES + 1);
    expect(progress()).toEqual({ sent: 0, reactions: 0, turns: 1 });
    lab.endTurn();
    expect(socket.sent).toBe(1);
  });

  it.each([
    [10, 1, 0],
    [SMALL_BYTES + 1, 0, 1],
    [undefined, 0, 1],
  ])(
    'an awaited message of %s eager bytes leaves at once, or after the promise callbacks',
    (bytes, sent, reactions) => {
      lab.queueDatagrams();
      lab.setDeadline(500);
      pump.drainAfterSend(bytes);
      expect(progress()).toEqual({ sent, reactions, turns: 0 });
      lab.react();
      expect([socket.sent, lab.deadlines, lab.hooks.beforeSend]).toEqual([1, [500], 1]);
    },
  );

  it.each(['drainAfterEmit', 'drainAfterSend'])('%s() dispatches what the engine has raised later, once', method => {
    lab.queueEvents();
    pump[method](1);
    expect(lab.reactions).toHaveLength(1);
    times(2, () => pump[method](1));
    expect([lab.heard, lab.reactions.length, lab.turns]).toEqual([0, 1, []]);
    lab.react();
    expect([lab.heard, lab.hooks.onTurn]).toEqual([1, 1]);
  });
});

describe('on a busy node', () => {
  beforeEach(() => {
    pump.drain();
  });

  it('small events wait for a turn that brings no more', () => {
    times(2, () => emit());
    lab.endTurn();
    expect(progress()).toEqual({ sent: 0, reactions: 0, turns: 1 });
    lab.endTurn();
    expect(progress()).toEqual({ sent: 2, reactions: 0, turns: 0 });
  });

  it.each([
    ['time', 10, GATHER_MS / 4],
    ['size', GATHER_BYTES / 4, 0],
  ])('a stream of small events is gathered up to the %s limit', (_, bytesPerTurn, msPerTurn) => {
    const sent = times(4, () => {
      times(16, () => emit(bytesPerTurn / 16));
      lab.time += msPerTurn;
      lab.endTurn();
      return socket.sent;
    });
    expect(sent).toEqual([0, 0, 0, 64]);
  });

  it.each([
    ['a request', () => pump.drainAfterSend()],
    ['an incoming event', () => lab.queueEvents()],
  ])('%s ends the gathering with its turn', (_, act) => {
    emit();
    act();
    lab.endTurn();
    expect(progress()).toEqual({ sent: 1, reactions: 0, turns: 0 });
  });
});

it.each([
  [BURST_GAP_MS, [false, false, true]],
  [BURST_GAP_MS + 1, [false, true, true]],
])('a burst, an event %d ms later, and the next one leave at once: %j', (gapMs, expected) => {
  pump.drain();
  const haveLeft = [100, 1, 1].map(count => {
    const before = socket.sent;
    times(count, () => emit(100));
    const hasLeft = socket.sent > before;
    lab.endTurns();
    lab.time += gapMs;
    return hasLeft;
  });
  expect(haveLeft).toEqual(expected);
});

it.each([
  [{ releasesSent: true }, [0, DATAGRAMS_AT_ONCE, 2 * DATAGRAMS_AT_ONCE]],
  [{ releasesSent: true, queuedBytes: 1 }, []],
  [{}, []],
])('a socket with %j lets the engine reuse its memory after %j datagrams', (fields, expected) => {
  const reusedAfter = [];
  watch(engine.coordinator.transmits, 'reuse', () => reusedAfter.push(socket.sent));
  Object.assign(socket, fields);
  lab.queueDatagrams(2 * DATAGRAMS_AT_ONCE + 1);
  pump.drain();
  expect(reusedAfter).toEqual(expected);
});

it.each([true, false])('runs of datagrams are taken only if the socket offloads them: %s', isActive => {
  const nextTransmit = vi.spyOn(engine, 'nextTransmit');
  socket.offload = { isActive };
  emit();
  expect(nextTransmit.mock.calls.map(([, takesRuns]) => takesRuns)).toEqual([isActive, isActive]);
});

it.each([
  [1, 1, []],
  [30, 0, []],
  [30, 1, [30]],
])('a send after %i ms with %i datagrams is reported as late at %j', (ms, count, expected) => {
  const sentLate = vi.spyOn(engine, 'sentLate');
  lab.queueDatagrams(count);
  lab.time = ms;
  pump.drain();
  expect(sentLate.mock.calls.flat()).toEqual(expected);
});

describe('a full socket', () => {
  it('is given nothing more until it has room, while events go on', () => {
    socket.queuedBytes = 2_000_000;
    lab.queueDatagrams(3);
    lab.queueEvents();
    pump.drain();
    lab.pass(10);
    expect([socket.sent, lab.heard]).toEqual([0, 1]);
    socket.queuedBytes = 0;
    lab.pass(1);
    expect(socket.sent).toBe(3);
  });

  it('is given no more than it takes', () => {
    watch(socket, 'send', () => (socket.queuedBytes += 600_000));
    lab.queueDatagrams(5, BYTES_AT_ONCE);
    pump.drain();
    expect(socket.sent).toBe(2);
  });
});

describe('the promise of an emit', () => {
  const accepted = new BroadcastQueue().accepted(1);

  it.each([
    ['has sent', () => pump.drain()],
    ['has stopped', () => pump.stop()],
  ])('is held until the pump %s', async (_, act) => {
    lab.connect();
    expect(pump.whenSent('event', accepted)).toBe(accepted);
    pump.drainAfterCommand();
    const sent = pump.whenSent('event', accepted);
    expect(await isPending(sent)).toBe(true);
    act();
    expect(await isPending(sent)).toBe(false);
  });

  it.each([
    ['without peers', () => undefined],
    ['after the pump has stopped', () => [lab.connect(), pump.stop()]],
  ])('is not held %s, and nor is a reader', (_, act) => {
    const backpressure = Promise.resolve();
    pump.drainAfterCommand();
    act();
    expect(pump.whenSent('event', accepted)).toBe(accepted);
    expect(pump.whenSent('event', accepted, backpressure)).toBe(backpressure);
    expect(pump.whenInputHandled()).toBeUndefined();
  });
});

it('a stopped pump feeds nothing, sends nothing and wakes nobody', () => {
  const portClosed = vi.spyOn(engine, 'portClosed');
  lab.setDeadline(100);
  pump.drain();
  lab.queueDatagrams();
  pump.portClosed({ address: '10.0.0.2', port: 1 });
  expect(lab.turns).toHaveLength(1);
  pump.stop();
  pump.portClosed({ address: '10.0.0.2', port: 2 });
  lab.receive();
  lab.endTurns();
  lab.pass(1_000);
  expect([lab.received, socket.sent, lab.timeouts, portClosed.mock.calls.length]).toEqual([0, 0, [], 1]);
});

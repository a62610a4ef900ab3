import { beforeEach, describe, expect, it, vi } from 'vitest';
import { BroadcastQueue, ENTRY_BYTES } from '../../../../../lib/runtime/messaging/pump/broadcast-queue.js';
import { EnginePump, MAX_EVENTS, SMALL_BYTES, TURN_MS } from '../../../../../lib/runtime/messaging/pump/engine-pump.js';
import { READS_PER_TURN } from '../../../../../lib/runtime/messaging/pump/input-wait.js';
import { CHANNEL, isPending, times } from '../../delivery/lab.js';

const run = list => list.splice(0).forEach(callback => callback());
describe('the pump', () => {
  let now, turns, reactions, timers, engine, socket, heard, hooks, pump;
  beforeEach(() => {
    [now, turns, reactions, timers, heard] = [100, [], [], new Map(), []];
    engine = {
      now,
      peerCount: 1,
      due: Infinity,
      events: [],
      transmits: [],
      get waitingEvents() {
        return this.events.length;
      },
      nextEvent: () => engine.events.shift(),
      nextTransmit: vi.fn<(...args) => unknown>(() => engine.transmits.shift()),
      deadline: () => engine.due,
      expeditePromptAcks: () => [(engine.hasPromptAcks = false), queueDatagram()],
      ...Object.fromEntries(
        ['receive', 'waited', 'timeout', 'sentLate', 'portClosed'].map(name => [name, vi.fn<() => void>()]),
      ),
    };
    socket = { queuedBytes: 0, sent: 0, send: () => socket.sent++ };
    const network = {
      now: () => now,
      endOfTurn: turn => turns.push(turn),
      afterReactions: callback => reactions.push(callback),
      schedule: (at, wake) => timers.set(at, wake) && (() => timers.delete(at)),
    };
    hooks = { onTurn: vi.fn<() => void>(), beforeSend: vi.fn<() => void>() };
    pump = new EnginePump(engine, network, socket, event => heard.push(event), hooks.onTurn, hooks.beforeSend);
  });
  const queueDatagram = () => engine.transmits.push({ datagram: new Uint8Array(1) });
  const queueEvents = (count, event = {}) => engine.events.push(...times(count, () => event));
  const receive = (bytes = 1) => pump.receive({}, new Uint8Array(bytes));

  it.each([
    [10, 1, 0],
    [SMALL_BYTES + 1, 0, 1],
    [undefined, 0, 1],
  ])('sends an awaited message of %s eager bytes at once, or after the promise callbacks', (bytes, early, late) => {
    queueDatagram();
    engine.due = 500;
    pump.drainAfterSend(bytes);
    expect([socket.sent, reactions.length, turns]).toEqual([early, late, []]);
    run(reactions);
    expect([socket.sent, [...timers.keys()], hooks.beforeSend.mock.calls.length]).toEqual([1, [500], 1]);
  });

  it('dispatches the events that an eager send has raised, in one drain for all messages', () => {
    queueEvents(1);
    times(3, () => pump.drainAfterSend(1));
    expect([heard.length, reactions.length, turns]).toEqual([0, 1, []]);
    run(reactions);
    expect([heard.length, hooks.onTurn.mock.calls.length]).toEqual([1, 1]);
  });

  it('sets its timer after an event that has left at once, and checks the watch of its loop', () => {
    pump.loopWatch = { check: vi.fn<() => void>(), stop: vi.fn<() => void>() };
    engine.due = 500;
    pump.drainAfterEmit(1);
    expect([...timers.keys()]).toEqual([500]);
    pump.stop();
    expect([timers.size, pump.loopWatch.check.mock.calls.length, pump.loopWatch.stop.mock.calls.length]).toEqual([
      0, 1, 1,
    ]);
  });

  it('passes on a closed port and drains, unless it has stopped', () => {
    pump.portClosed('a');
    pump.stop();
    pump.portClosed('b');
    expect([engine.portClosed.mock.calls, turns.length]).toEqual([[[100, 'a']], 1]);
  });

  it.each([true, false])(
    'sends prompt acks after the handlers, for a datagram that needs no answer: %s',
    needsNoAnswer => {
      Object.assign(engine, { needsNoAnswer, hasPromptAcks: true, due: 500 });
      receive();
      expect([socket.sent, timers.size]).toEqual([0, 0]);
      run(reactions);
      expect([socket.sent, [...timers.keys()]]).toEqual([1, [500]]);
    },
  );

  it('drains again if prompt acks raise events, and sends none after it has stopped', () => {
    engine.hasPromptAcks = true;
    pump.drain();
    queueEvents(1);
    run(reactions);
    engine.hasPromptAcks = true;
    run(turns);
    pump.stop();
    run(reactions);
    expect([heard.length, socket.sent]).toEqual([1, 1]);
  });

  const timersAfter = due => {
    now++;
    Object.assign(engine, { needsNoAnswer: true, due });
    receive();
    const before = [...timers.keys()];
    run(reactions);
    return [before, [...timers.keys()]];
  };

  it('moves its timer earlier only after the handlers, and later at once', () => {
    expect([500, 600].map(timersAfter)).toEqual([
      [[], [500]],
      [[600], [600]],
    ]);
  });

  it.each([
    ['has sent', () => run(turns)],
    ['has stopped', () => pump.stop()],
  ])('holds the promise of an emit until it %s', async (_, act) => {
    const accepted = new BroadcastQueue().accepted(1);
    expect(pump.whenSent('event', accepted)).toBe(accepted);
    pump.drainAfterCommand();
    const sent = pump.whenSent('event', accepted);
    expect(await isPending(sent)).toBe(true);
    act();
    expect(await isPending(sent)).toBe(false);
  });

  it.each([
    ['without peers', () => (engine.peerCount = 0)],
    ['after it has stopped', () => pump.stop()],
  ])('holds no emit and no reader %s', (_, act) => {
    const [accepted, backpressure] = [new BroadcastQueue().accepted(1), Promise.resolve()];
    pump.drainAfterCommand();
    act();
    expect(pump.whenSent('event', accepted)).toBe(accepted);
    expect(pump.whenSent('event', accepted, backpressure)).toBe(backpressure);
    expect(pump.whenInputHandled()).toBeUndefined();
  });

  it('lets a reader wait for the events that have arrived, and for the rest of a full read', async () => {
    const reading = pump.whenInputHandled();
    run(turns);
    times(READS_PER_TURN, () => receive(2_000));
    run(turns);
    expect(await isPending(reading)).toBe(true);
    queueEvents(1);
    run(turns);
    expect([await isPending(reading), heard.length, pump.whenInputHandled()]).toEqual([false, 1, undefined]);
  });

  it.each([
    ['an event', () => [queueEvents(1), pump.drain()]],
    ['waiting handlers', () => pump.handlers.source.beforeHandlers()],
  ])('does not hold a reader that runs for %s', (_, act) => {
    const reading = pump.whenInputHandled();
    act();
    expect(pump.whenInputHandled()).toBeUndefined();
    run(reactions);
    expect(pump.whenInputHandled()).toBe(reading);
  });

  it('tells the handlers of input: once after a full read, and while events or datagrams wait', () => {
    const hasInput = () => pump.handlers.source.hasInput();
    const afterReads = count => [times(count, () => receive(2_000)), hasInput()][1];
    expect([READS_PER_TURN - 1, READS_PER_TURN, 0].map(afterReads)).toEqual([false, true, false]);
    queueEvents(MAX_EVENTS);
    expect(afterReads(1)).toBe(true);
    engine.events.length = 0;
    expect([hasInput(), pump.metrics.backlogBytes]).toEqual([true, 2_000]);
    pump.stop();
    expect(hasInput()).toBe(false);
  });

  it.each([
    [{ type: 'unicast', length: SMALL_BYTES + 1 }, 2],
    [{ type: 'unicast', length: SMALL_BYTES }, 64],
    [{ type: 'broadcast', length: SMALL_BYTES + 1 }, 64],
  ])('dispatches events like %j %i at a time, also if it is drained meanwhile', (event, count) => {
    queueEvents(100, event);
    times(2, () => pump.drain());
    expect(heard).toHaveLength(count);
  });

  it.each([
    [TURN_MS - 1, 0, 1],
    [TURN_MS, 0, 0],
    [TURN_MS, 1, 1],
  ])(
    'pauses while handlers are measured: after %i ms, %i of them in slow ones, %i events follow at once',
    (ms, slowMs, count) => {
      const slice = { state: 'measuring', slowMs: 20 };
      for (const name of Object.keys(slice))
        Object.defineProperty(pump.handlers.slice, name, { get: () => slice[name] });
      queueEvents(1);
      pump.drain();
      slice.state = 'open';
      pump.drain();
      expect(heard).toEqual([]);
      now += ms;
      slice.slowMs += slowMs;
      times(2, () => pump.handlers.source.afterHandlers());
      expect([heard.length, turns.length]).toEqual([count, 1 - count]);
      run(turns);
      expect(heard).toHaveLength(1);
    },
  );

  it.each([
    [100, READS_PER_TURN, 100],
    [99, READS_PER_TURN, 0],
    [100, READS_PER_TURN - 1, 0],
  ])('after a stall, %i ms of reading that end with %i datagrams count as %i ms unread', (ms, count, unreadMs) => {
    engine.due = 110;
    pump.drain();
    now = 160;
    timers.get(110)();
    run(turns);
    now += ms;
    times(count, () => receive(2_000));
    run(turns);
    expect(engine.timeout.mock.calls).toEqual([[now, 50, expect.any(Function), unreadMs]]);
  });

  it.each([true, false])('takes runs of datagrams only if the socket offloads them: %s', isActive => {
    socket.offload = { isActive };
    queueDatagram();
    pump.drain();
    expect(engine.nextTransmit.mock.calls.map(([, takesRuns]) => takesRuns)).toEqual([isActive, isActive]);
  });
});

describe('the send queue', () => {
  let room, sent, queue;
  beforeEach(() => {
    [room, sent] = [0, []];
    const send = (_payload, zones, isForced) => {
      if (!isForced && room-- <= 0) return 'queue_full';
      sent.push(zones ? 'channel' : 'own');
      return 'accepted';
    };
    queue = new BroadcastQueue(send, 4 * ENTRY_BYTES, () => undefined);
  });
  const enqueue = (bytes, zones) =>
    void queue.enqueue(new Uint8Array(bytes), zones, () => undefined).catch(() => undefined);

  it('gives its lanes equal bytes', () => {
    times(4, () => enqueue(968));
    times(8, () => enqueue(468, [CHANNEL]));
    room = 2;
    queue.retry();
    expect(sent).toEqual(['own', 'channel', 'channel', 'own', 'channel', 'channel']);
  });

  it('lets a lane catch up on at most 256 KiB without waiting for room', () => {
    room = 1;
    queue.trySend(new Uint8Array(1_000_000), undefined);
    expect(times(5, () => queue.trySend(new Uint8Array(65_536 - 32), [CHANNEL]))).toEqual([
      true,
      true,
      true,
      true,
      false,
    ]);
  });

  it('keeps the order of a lane for notices, and when it is full drops those that nothing depends on', () => {
    const notify = isKept => queue.notify(new Uint8Array(1), ['notice'], undefined, isKept);
    enqueue(1);
    room = 1;
    times(3, () => notify(false));
    expect([queue.length, queue.isFull(''), queue.isFull(CHANNEL)]).toEqual([3, true, false]);
    notify(true);
    expect([sent, queue.length, queue.countBroadcasts(), queue.memoryOf('')]).toEqual([
      [],
      4,
      1,
      4 * (ENTRY_BYTES + 1),
    ]);
    queue.close(new Error('closed'));
    expect([queue.length, queue.bytes]).toEqual([0, 0]);
  });
});

import { beforeEach, describe, expect, it } from 'vitest';
import type { GwyhEngine } from '../../../../../lib/engine/engine.js';
import type { EngineEvent } from '../../../../../lib/engine/context/engine-event.js';
import { BYTES_AT_ONCE, DATAGRAMS_AT_ONCE } from '../../../../../lib/runtime/messaging/pump/datagram-sender.js';
import {
  BACKLOG_BYTES,
  EnginePump,
  EVENTS_AT_ONCE,
  BURST_GAP_MS,
  GATHER_BYTES,
  GATHER_MS,
  MAX_EVENTS,
  QUIET_MS,
  SMALL_BYTES,
  TURN_MS,
} from '../../../../../lib/runtime/messaging/pump/engine-pump.js';
import { READS_PER_TURN, STALL_MEMORY_MS } from '../../../../../lib/runtime/messaging/pump/input-wait.js';
import { udpNetwork } from '../../../../../lib/runtime/network/udp-network.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

const SOMEWHERE = { address: '10.0.0.1', port: 1 };
const READY: EngineEvent = { type: 'ready', at: 0 };

/** A scripted engine that records its calls. */
class FakeEngine {
  readonly transmits: Uint8Array[] = [];
  readonly events: EngineEvent[] = [];
  readonly timeouts: number[] = [];
  /** The last reported timer lateness. */
  lateMs = NaN;
  readonly waits: number[] = [];
  /** How long each datagram may have waited, and when late datagrams had left. */
  readonly inputWaits: number[] = [];
  readonly lateSends: number[] = [];
  received = 0;
  now = 0;
  /** Datagrams sent so far, at each buffer release. */
  readonly left: number[] = [];
  due = Infinity;
  onTimeout: (now: number) => void = () => (this.due = Infinity);

  receive(_now: number, _from: unknown, _datagram: unknown, waitedMs: number): void {
    this.received++;
    this.inputWaits.push(waitedMs);
  }

  sentLate(leftAt: number): void {
    this.lateSends.push(leftAt);
  }

  get waitingEvents(): number {
    return this.events.length;
  }

  waited(_now: number, ms: number): void {
    this.waits.push(ms);
  }

  timeout(now: number, lateMs: number): void {
    this.timeouts.push(now);
    this.lateMs = lateMs;
    this.onTimeout(now);
  }

  nextTransmit(haveLeft: boolean) {
    if (haveLeft) this.left.push(socket.sent);
    const datagram = this.transmits.shift();
    return datagram && { to: SOMEWHERE, datagram };
  }

  nextEvent() {
    return this.events.shift();
  }

  deadline(): number {
    return this.due;
  }
}

let network: VirtualNetwork;
let engine: FakeEngine;
let socket: { queuedBytes: number; releasesSent?: boolean; sent: number; send(): void };
let heard: EngineEvent[];
let pump: EnginePump;
let onEvent: (event: EngineEvent) => void;

beforeEach(() => {
  network = new VirtualNetwork();
  engine = new FakeEngine();
  heard = [];
  onEvent = event => void heard.push(event);
  socket = {
    queuedBytes: 0,
    sent: 0,
    send() {
      this.sent++;
    },
  };
  pump = new EnginePump(engine as unknown as GwyhEngine, network, socket, event => onEvent(event));
});

const datagrams = (count: number) => Array.from({ length: count }, () => new Uint8Array(10));

describe('a datagram', () => {
  it('is fed at once, and the engine is drained when the turn is over', () => {
    engine.transmits.push(...datagrams(2));
    engine.events.push(READY);
    pump.receive(SOMEWHERE, new Uint8Array(1));
    pump.receive(SOMEWHERE, new Uint8Array(1));
    expect([engine.received, socket.sent, heard.length]).toEqual([2, 0, 0]);
    network.advance(0);
    expect([socket.sent, heard.length]).toEqual([2, 1]);
  });
});

describe('an input, where promises react in between', () => {
  let now: number;
  let reactions: (() => void)[];
  let turns: (() => void)[];

  beforeEach(() => {
    now = 0;
    reactions = [];
    turns = [];
    const clock = {
      now: () => now,
      endOfTurn: (turn: () => void) => void turns.push(turn),
      schedule: () => () => undefined,
      afterReactions: (callback: () => void) => void reactions.push(callback),
    };
    pump = new EnginePump(engine as unknown as GwyhEngine, clock, socket, event => onEvent(event));
    engine.transmits.push(...datagrams(9));
  });

  const small = new Uint8Array(SMALL_BYTES);

  it('that is small and comes after a quiet while waits for nothing', () => {
    now += 2 * QUIET_MS;
    engine.events.push(READY);
    pump.receive(SOMEWHERE, small);
    expect([socket.sent, heard.length, turns.length]).toEqual([9, 1, 0]);
  });

  it('that is a small local message is sent at once when idle, with events dispatched later', () => {
    now += 2 * QUIET_MS;
    engine.events.push(READY);
    pump.drainAfterEmit(SMALL_BYTES);
    expect([socket.sent, heard.length, reactions.length, turns.length]).toEqual([9, 0, 1, 0]);
    reactions.shift()!();
    expect(heard.length).toBe(1);
  });

  it('that is such a message and raises no events schedules no drain', () => {
    now += 2 * QUIET_MS;
    pump.drainAfterEmit(10);
    expect([socket.sent, reactions.length, turns.length]).toEqual([9, 0, 0]);
  });

  it('that follows such a message in the same turn shares datagrams with others', () => {
    now += 2 * QUIET_MS;
    pump.drainAfterEmit(10);
    engine.transmits.push(...datagrams(1));
    pump.drainAfterEmit(10);
    pump.drainAfterEmit(10);
    expect([socket.sent, reactions.length, turns.length]).toEqual([9, 1, 0]);
    reactions.shift()!();
    expect(socket.sent).toBe(10);
  });

  it('that is large always waits for the end of the turn', () => {
    pump.receive(SOMEWHERE, new Uint8Array(SMALL_BYTES + 1));
    expect([reactions.length, turns.length]).toEqual([0, 1]);
    turns.shift()!();
    now += 2 * QUIET_MS;
    pump.drainAfterEmit(SMALL_BYTES + 1);
    expect([reactions.length, turns.length]).toEqual([0, 1]);
  });

  it('on a busy node waits for the end of the turn, or of the next for a small local message', () => {
    pump.drain();
    now += QUIET_MS;
    pump.receive(SOMEWHERE, small);
    turns.shift()!();
    expect([reactions.length, turns.length]).toEqual([0, 0]);
    engine.transmits.push(...datagrams(1));
    pump.drainAfterEmit(10);
    pump.drainAfterEmit(10);
    turns.shift()!();
    expect([turns.length, socket.sent]).toEqual([1, 9]);
    turns.shift()!();
    expect([turns.length, socket.sent]).toEqual([0, 10]);
  });

  it.each([
    ['time', 10, GATHER_MS / 4],
    ['size', GATHER_BYTES / 4, 0],
  ])('in a stream of small local messages is gathered up to the %s limit', (_, bytesPerTurn, msPerTurn) => {
    pump.drain();
    engine.transmits.push(...datagrams(1));
    const sent = [1, 2, 3, 4].map(() => {
      for (let i = 0; i < 16; i++) pump.drainAfterEmit(bytesPerTurn / 16);
      now += msPerTurn;
      turns.shift()!();
      return socket.sent;
    });
    expect(sent).toEqual([9, 9, 9, 10]);
  });

  it.each([
    ['a request', () => pump.drainAfterSend()],
    ['an incoming event', () => engine.events.push(READY)],
  ])('such as %s ends the gathering with its turn', (_, input) => {
    pump.drain();
    engine.transmits.push(...datagrams(1));
    pump.drainAfterEmit(10);
    input();
    turns.shift()!();
    expect([socket.sent, turns.length]).toEqual([10, 0]);
  });

  it.each([
    [BURST_GAP_MS, [false, false, true]],
    [BURST_GAP_MS + 1, [false, true, true]],
  ])('that follows a burst after %d ms, and the next one, are sent at once: %j', (gapMs, expected) => {
    pump.drain();
    const sentAtOnce = [100, 1, 1].map(messages => {
      engine.transmits.push(...datagrams(1));
      for (let i = 0; i < messages; i++) pump.drainAfterEmit(100);
      const isSent = engine.transmits.length === 0;
      while (turns.length > 0) turns.shift()!();
      engine.now = now += gapMs;
      return isSent;
    });
    expect(sentAtOnce).toEqual(expected);
  });
});

describe('the memory of datagrams that were sent', () => {
  it('is free for the next ones, where the socket releases it', () => {
    socket.releasesSent = true;
    engine.transmits.push(...datagrams(2 * DATAGRAMS_AT_ONCE + 1));
    pump.drain();
    expect(engine.left).toEqual([0, DATAGRAMS_AT_ONCE, 2 * DATAGRAMS_AT_ONCE]);
  });

  it('is not free while something waits in the socket', () => {
    socket.releasesSent = true;
    socket.queuedBytes = 1;
    engine.transmits.push(...datagrams(2));
    pump.drain();
    expect([socket.sent, engine.left]).toEqual([2, []]);
  });

  it('is never free where the socket keeps it', () => {
    engine.transmits.push(...datagrams(2));
    pump.drain();
    expect([socket.sent, engine.left]).toEqual([2, []]);
  });
});

describe('the deadline of the engine', () => {
  it('is kept', () => {
    engine.due = 100;
    pump.drain();
    network.advance(99);
    expect(engine.timeouts).toEqual([]);
    network.advance(1);
    expect(engine.timeouts).toEqual([100]);
  });

  it('is kept when it comes earlier after an input', () => {
    engine.due = 100;
    pump.drain();
    engine.due = 50;
    pump.drain();
    network.advance(200);
    expect(engine.timeouts).toEqual([50]);
  });

  it('is kept again and again', () => {
    engine.onTimeout = now => (engine.due = now + 10);
    engine.due = 10;
    pump.drain();
    network.advance(50);
    expect(engine.timeouts).toEqual([10, 20, 30, 40, 50]);
  });

  it('is set anew when the timer comes early', () => {
    engine.onTimeout = now => (engine.due = now < 100 ? 100 : Infinity);
    engine.due = 100;
    let calls = 0;
    const early = {
      now: () => network.now(),
      endOfTurn: (callback: () => void) => network.endOfTurn(callback),
      schedule: (at: number, callback: () => void) => network.schedule(calls++ === 0 ? at - 1 : at, callback),
    };
    pump = new EnginePump(engine as unknown as GwyhEngine, early, socket, event => onEvent(event));
    pump.drain();
    network.advance(200);
    expect(engine.timeouts).toEqual([99, 100]);
  });
});

describe('a timer that is late, since the process stalled', () => {
  /** Reads up to `perTurn` of what arrived at the end of each turn, as sockets do between timers and `setImmediate`. */
  function stoodStillFor(lateMs: number, waiting: number, turnMs = 0, perTurn = 32): void {
    const late = {
      now: () => network.now(),
      schedule: (at: number, callback: () => void) => network.schedule(at + lateMs, callback),
      endOfTurn: (callback: () => void) => {
        const turn = () => {
          for (let i = 0; i < perTurn && waiting > 0; i++, waiting--) pump.receive(SOMEWHERE, new Uint8Array(1));
          callback();
        };
        if (turnMs === 0) network.endOfTurn(turn);
        else network.schedule(network.now() + turnMs, turn);
      },
    };
    pump = new EnginePump(engine as unknown as GwyhEngine, late, socket, event => onEvent(event));
    engine.due = 100;
    pump.drain();
    engine.onTimeout = () => {
      heardBefore = engine.received;
      engine.due = Infinity;
    };
    network.advance(100 + lateMs);
    network.advance(1_000);
  }
  let heardBefore: number;

  it('waits until what arrived meanwhile is read', () => {
    stoodStillFor(5_000, 1_000);
    expect([engine.timeouts, heardBefore]).toEqual([[5_100], 1_000]);
  });

  it('waits for a socket that reads after the callbacks of the turn', () => {
    const late = {
      now: () => network.now(),
      schedule: (at: number, callback: () => void) =>
        network.schedule(at + 5_000, () => {
          callback();
          network.endOfTurn(() => pump.receive(SOMEWHERE, new Uint8Array(1)));
        }),
      endOfTurn: (callback: () => void) => network.endOfTurn(callback),
    };
    pump = new EnginePump(engine as unknown as GwyhEngine, late, socket, event => onEvent(event));
    engine.due = 100;
    pump.drain();
    engine.onTimeout = () => {
      heardBefore = engine.received;
      engine.due = Infinity;
    };
    network.advance(6_000);
    expect([engine.timeouts, heardBefore]).toEqual([[5_100], 1]);
  });

  it('runs when nothing arrived', () => {
    stoodStillFor(5_000, 0);
    expect(engine.timeouts).toEqual([5_100]);
  });

  it('runs before a flood has ended', () => {
    stoodStillFor(5_000, 1_000_000);
    expect(engine.timeouts).toEqual([5_100]);
    expect(heardBefore).toBeGreaterThan(1_000);
    expect(heardBefore).toBeLessThan(10_000);
  });

  it('waits no longer than the process stalled, however long turns take', () => {
    stoodStillFor(150, 1_000_000, 100);
    expect(engine.timeouts).toEqual([450]);
  });

  it('excludes the catch-up time from its lateness', () => {
    stoodStillFor(5_000, 1_000, 10);
    expect(engine.timeouts[0]).toBeGreaterThan(5_200);
    expect(engine.lateMs).toBe(5_000);
  });

  it('reports the stall even if earlier input postponed the deadline', () => {
    const times: number[] = [];
    const late = {
      now: () => network.now(),
      schedule: (at: number, callback: () => void) => {
        times.push(at);
        return network.schedule(at + 5_000, callback);
      },
      endOfTurn: (callback: () => void) => network.endOfTurn(callback),
    };
    pump = new EnginePump(engine as unknown as GwyhEngine, late, socket, event => onEvent(event));
    engine.due = 100;
    pump.drain();
    network.advance(5_099);
    engine.due = 9_000;
    pump.receive(SOMEWHERE, new Uint8Array(1));
    network.advance(1);
    expect([engine.timeouts, engine.lateMs]).toEqual([[5_100], 5_000]);
    expect(times).toEqual([100]);
  });

  it.each([20, 60, 99])('waits for the socket after a stall of only %i ms', lateMs => {
    stoodStillFor(lateMs, 1_000);
    expect([engine.timeouts, heardBefore]).toEqual([[100 + lateMs], 1_000]);
  });

  it('does not wait when timer slack explains its lateness', () => {
    stoodStillFor(6, 1_000);
    expect([engine.timeouts, heardBefore]).toEqual([[106], 0]);
  });
});

function setTimer(at: number): void {
  engine.due = at;
  pump.drain();
}

describe('a process that stalls', () => {
  let now: number;
  let cpuMs: number;
  let turns: (() => void)[];
  let wake: () => void;

  beforeEach(() => {
    now = 0;
    cpuMs = 0;
    turns = [];
    const clock = {
      now: () => now,
      cpuTime: () => cpuMs,
      endOfTurn: (turn: () => void) => void turns.push(turn),
      schedule: (_at: number, callback: () => void) => {
        wake = callback;
        return () => undefined;
      },
    };
    pump = new EnginePump(engine as unknown as GwyhEngine, clock, socket, event => onEvent(event));
  });

  function endTurns(): void {
    while (turns.length > 0) turns.shift()!();
  }

  /** Reads datagrams in one turn. Returns how long the last may have waited. */
  function readAt(at: number, count = 1): number {
    now = at;
    for (let i = 0; i < count; i++) pump.receive(SOMEWHERE, new Uint8Array(1));
    endTurns();
    return engine.inputWaits.at(-1)!;
  }

  /** A timer fires 50 ms late, at 60 ms. */
  function stall(): void {
    setTimer(10);
    now = 60;
    wake();
    endTurns();
  }

  it('reports no wait and schedules no extra turn before the first stall', () => {
    setTimer(1_000);
    now = 500;
    pump.receive(SOMEWHERE, new Uint8Array(1));
    expect([engine.inputWaits, turns.length]).toEqual([[0], 1]);
  });

  it('notices the stall from an overdue timer that has not fired yet', () => {
    readAt(5);
    setTimer(10);
    expect(readAt(70)).toBe(65);
  });

  it('presumes that datagrams waited since the socket was last empty', () => {
    stall();
    expect([readAt(60), readAt(150, 3), readAt(152)]).toEqual([60, 90, 2]);
  });

  it('does not take the socket for empty after a full read', () => {
    stall();
    expect([readAt(100, READS_PER_TURN), readAt(101), readAt(102)]).toEqual([100, 101, 1]);
  });

  it('adds the time in the backlog', () => {
    pump.receive(SOMEWHERE, new Uint8Array(1));
    now = TURN_MS;
    pump.receive(SOMEWHERE, new Uint8Array(1));
    now += 3;
    endTurns();
    expect(engine.inputWaits).toEqual([0, 3]);
  });

  it('reports no wait once the stalls have ended', () => {
    stall();
    expect([readAt(STALL_MEMORY_MS), readAt(STALL_MEMORY_MS + 60)]).toEqual([STALL_MEMORY_MS, 0]);
  });

  it.each([
    [1, 1, []],
    [30, 0, []],
    [30, 1, [30]],
  ])('after a send of %i ms and %i datagrams reports late sends at %j', (ms, count, expected) => {
    engine.transmits.push(...datagrams(count));
    now = ms;
    pump.drain();
    expect(engine.lateSends).toEqual(expected);
  });

  it.each([
    ['a wait for the CPU', 80, 10, 10],
    ['computation', 80, 80, 80],
    ['synchronous I/O', 500, 0, 50],
  ])('counts only the work in a busy period with %s', (_what, elapsedMs, usedMs, workMs) => {
    stall();
    engine.events.push(READY);
    onEvent = () => {
      now += elapsedMs;
      cpuMs += usedMs;
    };
    readAt(100);
    expect(engine.waits.at(-1)).toBe(workMs);
  });

  it('counts the work before a late timeout, but not the stall', () => {
    setTimer(10);
    now = 1_000;
    wake();
    now += 40;
    cpuMs += 30;
    endTurns();
    expect(engine.waits).toEqual([30]);
  });
});

describe('a full socket', () => {
  it('is given nothing more until it has room, while events go on', () => {
    socket.queuedBytes = 2_000_000;
    engine.transmits.push(...datagrams(3));
    engine.events.push(READY);
    pump.drain();
    network.advance(10);
    expect([socket.sent, heard.length]).toEqual([0, 1]);
    socket.queuedBytes = 0;
    network.advance(2);
    expect(socket.sent).toBe(3);
  });

  it('is given no more than it takes', () => {
    socket.send = function () {
      this.sent++;
      this.queuedBytes += 600_000;
    };
    engine.transmits.push(...Array.from({ length: 5 }, () => new Uint8Array(BYTES_AT_ONCE)));
    pump.drain();
    expect(socket.sent).toBe(2);
  });
});

describe('a datagram that needs no answer', () => {
  it('skips sending, unless a full socket waits for its retry', () => {
    let now = 0;
    const clock = { now: () => now, endOfTurn() {}, schedule: () => () => undefined, afterReactions() {} };
    pump = new EnginePump(Object.assign(engine, { needsNoAnswer: true }), clock, socket, () => undefined);
    const receive = () => {
      now += 2 * QUIET_MS;
      pump.receive(SOMEWHERE, new Uint8Array(10));
      return socket.sent;
    };
    engine.transmits.push(new Uint8Array(10));
    expect(receive()).toBe(0);
    socket.queuedBytes = Infinity;
    pump.drain();
    socket.queuedBytes = 0;
    expect(receive()).toBe(1);
  });
});

describe('an event', () => {
  it('whose listener feeds the engine is followed by another drain', () => {
    engine.events.push(READY);
    onEvent = event => {
      heard.push(event);
      engine.transmits.push(new Uint8Array(1));
      pump.drainAfterCommand();
    };
    pump.drain();
    expect(socket.sent).toBe(0);
    network.advance(0);
    expect(socket.sent).toBe(1);
  });
});

describe('a stopped pump', () => {
  it('feeds nothing, sends nothing and wakes nobody', () => {
    engine.due = 100;
    pump.drain();
    engine.transmits.push(...datagrams(1));
    pump.drainAfterCommand();
    pump.stop();
    pump.receive(SOMEWHERE, new Uint8Array(1));
    network.advance(1_000);
    expect([engine.received, socket.sent, engine.timeouts.length]).toEqual([0, 0, 0]);
  });
});

describe('many events', () => {
  const events = Array.from({ length: 2 * EVENTS_AT_ONCE + 1 }, (): EngineEvent => ({ ...READY }));

  it('are dispatched in ordered batches, with promise callbacks in between', () => {
    const reactions: (() => void)[] = [];
    const real = Object.assign(Object.create(network) as VirtualNetwork, {
      afterReactions: (callback: () => void) => void reactions.push(callback),
    });
    pump = new EnginePump(engine as unknown as GwyhEngine, real, socket, event => onEvent(event));
    engine.events.push(...events);
    pump.drain();
    // A further drain does not overtake.
    pump.drain();
    expect([heard.length, reactions.length]).toEqual([EVENTS_AT_ONCE, 1]);
    while (reactions.length > 0) reactions.shift()!();
    expect(heard).toEqual(events);
  });

  it('are dispatched at once if the network cannot yield', () => {
    engine.events.push(...events);
    pump.drain();
    expect(heard).toEqual(events);
  });

  it('are not dispatched after the pump stops', () => {
    engine.events.push(READY, READY);
    onEvent = event => {
      heard.push(event);
      pump.stop();
    };
    pump.drain();
    expect(heard).toEqual([READY]);
  });
});

describe('handlers that send', () => {
  it('do not keep the event loop from running', () => {
    let now = 0;
    const reactions: (() => void)[] = [];
    const turns: (() => void)[] = [];
    const loop = {
      now: () => now,
      schedule: () => () => undefined,
      endOfTurn: (callback: () => void) => void turns.push(callback),
      afterReactions: (callback: () => void) => void reactions.push(callback),
    };
    const react = () => {
      while (reactions.length > 0) reactions.shift()!();
    };
    const events = 3 * EVENTS_AT_ONCE;
    engine.events.push(...Array.from({ length: events }, () => READY));
    const busy: EnginePump = new EnginePump(engine as unknown as GwyhEngine, loop, socket, event => {
      heard.push(event);
      now += TURN_MS / EVENTS_AT_ONCE;
      busy.drainAfterEmit(1);
    });
    busy.drain();
    react();
    expect(heard.length).toBe(EVENTS_AT_ONCE);
    for (let turn = 0; turn < 20; turn++) {
      turns.shift()?.();
      react();
    }
    expect(heard.length).toBe(events);
  });
});

describe('the network of the system', () => {
  it('lets all promises react before it goes on, those that come of them included', async () => {
    const order: string[] = [];
    const chain = async () => {
      for (let i = 0; i < 20; i++) await undefined;
      order.push('reactions');
    };
    await new Promise<void>(resolve => {
      setImmediate(() => {
        void chain();
        setImmediate(() => {
          order.push('next turn');
          resolve();
        });
        udpNetwork.afterReactions!(() => order.push('after'));
      });
    });
    expect(order).toEqual(['reactions', 'after', 'next turn']);
  });
});

/** A clock that goes on by so many ms with each datagram that is opened. */
function busy(msPerDatagram: number) {
  let now = 0;
  engine.receive = () => {
    engine.received++;
    now += msPerDatagram;
  };
  const turns: (() => void)[] = [];
  const clock = {
    now: () => now,
    endOfTurn: (turn: () => void) => void turns.push(turn),
    schedule: () => () => undefined,
  };
  pump = new EnginePump(engine as unknown as GwyhEngine, clock, socket, event => onEvent(event));
  return () => turns.splice(0).forEach(turn => turn());
}

describe('an input backlog', () => {
  it('is opened in several turns of the event loop, in order', () => {
    const endTurn = busy(1);
    for (let i = 0; i < 20; i++) pump.receive(SOMEWHERE, new Uint8Array(10));
    expect(engine.received).toBe(TURN_MS);
    expect(pump.metrics.backlogBytes).toBe((20 - TURN_MS) * 10);
    endTurn();
    expect(engine.received).toBe(2 * TURN_MS);
    while (engine.received < 20) endTurn();
    expect(pump.metrics.backlogBytes).toBe(0);
  });

  it('waits until pending events are dispatched', () => {
    const endTurn = busy(0);
    engine.events.push(...Array.from({ length: MAX_EVENTS }, () => READY));
    pump.receive(SOMEWHERE, new Uint8Array(10));
    expect(engine.received).toBe(0);
    endTurn();
    expect(heard).toHaveLength(MAX_EVENTS);
    endTurn();
    expect(engine.received).toBe(1);
  });

  it('is bounded, and what is dropped is counted', () => {
    const endTurn = busy(TURN_MS);
    const datagram = new Uint8Array(1_048_576);
    for (let i = 0; i < 12; i++) pump.receive(SOMEWHERE, datagram);
    expect(pump.metrics).toEqual({ backlogBytes: BACKLOG_BYTES, 'drop.backlog_full': 3 });
    for (let i = 0; i < 12; i++) endTurn();
    expect(engine.received).toBe(9);
  });
});

describe('input delay is reported to the engine', () => {
  it('while there is more to do than a turn has time for', () => {
    const endTurn = busy(1);
    for (let i = 0; i < 3 * TURN_MS; i++) pump.receive(SOMEWHERE, new Uint8Array(10));
    for (let i = 0; i < 4; i++) endTurn();
    expect(engine.waits).toEqual([2 * TURN_MS, 3 * TURN_MS]);
    // All is done: the next one waits for nothing.
    pump.receive(SOMEWHERE, new Uint8Array(10));
    endTurn();
    expect(engine.waits.at(-1)).toBe(1);
  });

  it('with the time that handlers take, and what comes of their promises', () => {
    let now = 0;
    const reactions: (() => void)[] = [];
    const clock = {
      now: () => now,
      endOfTurn: (turn: () => void) => turn(),
      schedule: () => () => undefined,
      afterReactions: (callback: () => void) => void reactions.push(callback),
    };
    pump = new EnginePump(engine as unknown as GwyhEngine, clock, socket, () => (now += 30));
    engine.events.push(READY);
    pump.receive(SOMEWHERE, new Uint8Array(10));
    now += 12;
    reactions.shift()!();
    expect(engine.waits).toEqual([42]);
  });

  it('only periodically for single events', () => {
    let now = 0;
    let followed = 0;
    const clock = {
      now: () => now,
      endOfTurn: (turn: () => void) => turn(),
      schedule: () => () => undefined,
      afterReactions: (callback: () => void) => {
        followed++;
        callback();
      },
    };
    pump = new EnginePump(engine as unknown as GwyhEngine, clock, socket, () => undefined);
    for (; now < 2_500; now++) {
      engine.events.push(READY);
      pump.receive(SOMEWHERE, new Uint8Array(10));
    }
    expect(followed).toBe(10);
    engine.events.push(READY, READY);
    pump.receive(SOMEWHERE, new Uint8Array(10));
    expect(followed).toBe(11);
  });

  it('never without input', () => {
    pump.drain();
    network.advance(1_000);
    expect(engine.waits).toEqual([]);
  });
});

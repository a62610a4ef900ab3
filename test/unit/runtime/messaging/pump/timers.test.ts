import { beforeEach, describe, expect, it } from 'vitest';
import { MIN_STALL_MS } from '../../../../../lib/engine/index.js';
import { READS_PER_TURN, STALL_MEMORY_MS } from '../../../../../lib/runtime/messaging/pump/input-wait.js';
import { WorkTimer } from '../../../../../lib/runtime/messaging/pump/work-timer.js';
import { PumpLab } from './lab.js';

let lab;
beforeEach(() => {
  lab = new PumpLab({ hasReactions: false });
});

function setTimer(at) {
  lab.setDeadline(at);
  lab.pump.drain();
}

/** The timer is due at 100 ms, and fires so much later. */
function stall(lateMs) {
  setTimer(100);
  lab.time = 100 + lateMs;
  lab.pass(0);
}

it('the deadline of the engine is kept, also after it has moved, and without input no wait is reported', () => {
  for (const at of [100, 50]) setTimer(at);
  lab.pass(49);
  expect(lab.timeouts).toEqual([]);
  lab.pass(1);
  setTimer(60);
  lab.pass(100);
  expect([lab.timeouts.map(({ at }) => at), lab.waits]).toEqual([[50, 60], []]);
});

it('a timer that comes early is set anew', () => {
  setTimer(100);
  const [early] = lab.timers;
  early.at = 99;
  lab.pass(100);
  expect(lab.timeouts.map(({ at }) => at)).toEqual([99, 100]);
});

/** Reads what has arrived before the callbacks of each turn, as a socket does. */
function catchUp(waiting, turnMs = 0) {
  while (lab.timeouts.length === 0 && lab.turns.length > 0) {
    const count = Math.min(READS_PER_TURN, waiting);
    waiting -= count;
    lab.time += turnMs;
    lab.receive(count);
    lab.endTurn();
  }
  return lab.timeouts[0];
}

describe('a timer that is late', () => {
  it.each([
    [5_000, 0, 0],
    [5_000, 1_000, 1_000],
    [5_000, Infinity, 101 * READS_PER_TURN],
    [20, 1_000, 1_000],
    [6, 1_000, 0],
  ])('by %i ms, with %d datagrams unread, waits for %i of them', (lateMs, waiting, received) => {
    stall(lateMs);
    expect(catchUp(waiting)).toMatchObject({ at: 100 + lateMs, lateMs, received });
  });

  it('waits for no more turns than bring input, and sets no timer meanwhile', () => {
    stall(5_000);
    lab.receive();
    lab.endTurn();
    expect(lab.isIdle).toBe(true);
    expect(catchUp(READS_PER_TURN, 10).at).toBe(5_120);
  });

  it('waits for a socket that reads after the callbacks of the turn', () => {
    stall(5_000);
    lab.network.endOfTurn(() => lab.receive());
    expect(catchUp(0).received).toBe(1);
  });

  it('waits no longer than it was late, which does not add to its lateness', () => {
    stall(150);
    expect(catchUp(Infinity, 100)).toMatchObject({ at: 450, lateMs: 150 });
  });

  it('reports the stall even if earlier input has postponed the deadline', () => {
    setTimer(100);
    lab.time = 5_100;
    setTimer(9_000);
    lab.pass(0);
    expect(catchUp(0)).toMatchObject({ at: 5_100, lateMs: 5_000 });
  });

  it.each([
    [100, READS_PER_TURN, 100],
    [99, READS_PER_TURN, 0],
    [100, READS_PER_TURN - 1, 0],
  ])('counts %i ms of reading that end with %i datagrams as %i ms unread', (ms, count, unreadMs) => {
    stall(50);
    lab.endTurn();
    expect(catchUp(count, ms).unreadMs).toBe(unreadMs);
  });

  it('reports the work before its timeout, but not the stall', () => {
    stall(1_000);
    lab.time += 40;
    lab.cpuMs += 30;
    lab.endTurns();
    expect(lab.waits).toEqual([30]);
  });
});

/** Reads datagrams in one turn. Returns how long the last may have waited. */
function readAt(at, count = 1) {
  lab.time = at;
  lab.receive(count);
  lab.endTurns();
  return lab.inputWaits.at(-1);
}

it('before the first stall, a datagram has not waited, and takes no extra turn', () => {
  setTimer(1_000);
  lab.time = 500;
  lab.receive();
  expect([lab.inputWaits, lab.turns.length]).toEqual([[0], 1]);
});

it('a stall is noticed from an overdue timer that has not fired yet', () => {
  readAt(5);
  setTimer(10);
  expect(readAt(70)).toBe(65);
});

describe('after a stall', () => {
  beforeEach(() => {
    stall(50);
    lab.endTurns();
  });

  it('datagrams count as having waited since the socket was last empty, which a full read does not show', () => {
    expect([readAt(150), readAt(240, 3), readAt(242)]).toEqual([150, 90, 2]);
    expect([readAt(342, READS_PER_TURN), readAt(343), readAt(344)]).toEqual([100, 101, 1]);
  });

  it('no wait is reported once the stalls have ended', () => {
    while (lab.time < STALL_MEMORY_MS) {
      lab.pass(50);
      lab.endTurns();
    }
    expect([readAt(STALL_MEMORY_MS), readAt(STALL_MEMORY_MS + 150)]).toEqual([STALL_MEMORY_MS, 0]);
  });

  it.each([
    ['a wait for the CPU', 80, 10, 10],
    ['computation', 80, 80, 80],
    ['synchronous I/O', 500, 0, 50],
  ])('only the work counts in a busy period with %s', (_, elapsedMs, usedMs, workMs) => {
    lab.queueEvents();
    lab.onEvent = () => {
      lab.time += elapsedMs;
      lab.cpuMs += usedMs;
    };
    readAt(200);
    expect(lab.waits.at(-1)).toBe(workMs);
  });
});

it('a period that is too short for a stall reads the CPU clock only at its start', () => {
  let readings = 0;
  const timer = new WorkTimer(() => readings++);
  timer.start(0, true);
  expect([timer.workMs(MIN_STALL_MS / 2), readings]).toEqual([MIN_STALL_MS / 2, 1]);
});

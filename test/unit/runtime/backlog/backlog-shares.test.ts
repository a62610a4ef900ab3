import { beforeEach, describe, expect, it } from 'vitest';
import { BacklogShares } from '../../../../lib/runtime/backlog/backlog-shares.js';
import { LoopQueue } from '../../../../lib/runtime/backlog/loop-queue.js';
import { times } from './lab.js';

const MAX_BYTES = 80_000_000;
const MANY_BYTES = MAX_BYTES / 8;

let shares, queue;

const createQueue = (fields = {}) => ({
  finishedPerSecond: 0,
  length: 0,
  bytes: 0,
  stuckForMs: 0,
  isStuck(_now, afterMs) {
    return this.stuckForMs >= afterMs;
  },
  ...fields,
});

const eventOf = (id = 'a', bytes = 1_000) => ({ origin: { id }, bytes });
const add = ({ to = queue, id = 'a', bytes = 1_000, total = 0, now = 0 } = {}) =>
  shares.add(to, eventOf(id, bytes), total, now);
const load = ({ id = 'a', total = 0, now = 0 } = {}) => shares.loadOf(id, total, now);

beforeEach(() => {
  shares = new BacklogShares(MAX_BYTES);
  queue = createQueue();
});

describe('an origin is told to slow down', () => {
  it.each([
    ['128 events', 1_000, 128],
    ['1,024 segments', 64 * 1_100, 16],
  ])('once, when %s wait', (_, bytes, count) => {
    const told = times(200, () => add({ bytes }));
    expect([told.indexOf(true), told.lastIndexOf(true)]).toEqual([count - 1, count - 1]);
  });

  it('for a queue of unknown rate only when an eighth of the memory is used', () => {
    queue = new LoopQueue(undefined);
    expect(times(200, () => add({ total: MANY_BYTES - 1 }))).not.toContain(true);
    expect([load().room, add({ total: MANY_BYTES }), load().room]).toEqual([Infinity, true, 32]);
  });

  it('unless the queue has been stuck for 5 s', () => {
    const told = [5_000, 4_999].map(stuckForMs => add({ to: createQueue({ stuckForMs }), total: MANY_BYTES }));
    expect(told).toEqual([false, true]);
  });

  it('again for another queue, or for one that it has not fed for 2.5 s', () => {
    const told = [1_000, 3_499, 5_999].map(now => add({ total: MANY_BYTES, now }));
    expect([...told, add({ to: createQueue(), total: MANY_BYTES, now: 5_999 })]).toEqual([true, false, true, true]);
  });

  it('only if it is among the first 4,096', () => {
    expect(times(4_097, id => add({ id, total: MANY_BYTES })).indexOf(false)).toBe(4_096);
    expect(load({ id: 4_096 })).toEqual({ waiting: 0, room: Infinity });
  });
});

describe('a slowed origin', () => {
  beforeEach(() => void add({ total: MANY_BYTES }));

  it.each([
    [100, 50, 82],
    [0, 31, 1],
    [0, 40, 0],
  ])('with %i events handled per second and %i waiting may send %i', (finishedPerSecond, length, room) => {
    Object.assign(queue, { finishedPerSecond, length });
    expect(load()).toEqual({ waiting: 1, room, isFull: false });
  });

  it('shares the room with the other slowed origins only', () => {
    add({ id: 'b', total: MANY_BYTES });
    add({ id: 'c' });
    expect([load().room, load({ total: MAX_BYTES / 2 - 10_000 }).room]).toEqual([16, 5]);
  });

  it('is held to the slowest queue that it still feeds', () => {
    add({ to: createQueue({ finishedPerSecond: 68 }), now: 1_000 });
    expect(load({ now: 2_499 })).toMatchObject({ waiting: 2, room: 32 });
    expect(load({ now: 2_500 })).toMatchObject({ waiting: 1, room: 100 });
  });

  it('is stopped at half the memory, but may send one event when none of its own waits', () => {
    const full = { total: MAX_BYTES / 2, now: 9_000 };
    expect(load(full)).toEqual({ waiting: 1, room: 0, isFull: true });
    times(2, () => shares.remove(queue, eventOf()));
    expect(load(full)).toEqual({ waiting: 0, room: 1, isFull: false });
  });

  it('may use the memory that its stuck queues hold', () => {
    queue.bytes = 3_000;
    add({ to: createQueue({ stuckForMs: 5_000, bytes: 7_000, length: 99 }) });
    expect(load({ total: MAX_BYTES / 2 }).room).toBe(7);
  });

  it('is free while all its queues are stuck, and after a check until it is told again', () => {
    queue.stuckForMs = 5_000;
    expect(load().room).toBe(Infinity);
    shares.check(0);
    queue.stuckForMs = 0;
    expect([load().room, add({ total: MANY_BYTES })]).toEqual([Infinity, true]);
  });

  it.each([
    ['check', () => shares.check(9_000)],
    ['arrival', () => [add({ now: 9_000 }), shares.remove(queue, eventOf())]],
  ])('is released 2 s after the last %s at which an event waited', (_, noteWait) => {
    noteWait();
    shares.remove(queue, eventOf());
    shares.check(10_999);
    expect(load({ now: 10_999 }).room).toBeLessThan(Infinity);
    shares.check(11_000);
    expect([shares.isEmpty, load().room]).toEqual([true, Infinity]);
  });
});

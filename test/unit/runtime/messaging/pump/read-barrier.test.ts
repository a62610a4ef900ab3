import { expect, it, onTestFinished, vi } from 'vitest';
import {
  MAX_CATCH_UP_MS,
  ReadBarrier,
  UNCHECKED_WORK_MS,
} from '../../../../../lib/runtime/messaging/pump/read-barrier.js';

function setUp({ hasInput = true } = {}) {
  const loop = {
    now: 0,
    idle: 0,
    throttled: 0,
    arrivals: 0,
    hasUnhandled: false,
    drain() {},
    turns: [],
    reactions: [],
  };
  const input = { isReadDue: false, peek: vi.fn<() => boolean>(() => false), read() {} };
  const barrier = new ReadBarrier(
    {
      now: () => loop.now,
      cpuTime: () => loop.now - loop.throttled,
      idleTime: () => loop.idle,
      endOfTurn: turn => loop.turns.push(turn),
      afterReactions: each => loop.reactions.push(each),
    },
    hasInput ? { input } : {},
    loop,
  );
  return { loop, input, barrier };
}

it('the socket is asked once per millisecond of work, however long the process idles', () => {
  const { loop, input, barrier } = setUp();
  for (let i = 0; i < 80; i++) {
    expect(barrier.wait()).toBeUndefined();
    loop.reactions.shift()?.();
    loop.idle += 100;
    loop.now += 100 + UNCHECKED_WORK_MS / 8;
  }
  expect(input.peek).toHaveBeenCalledTimes(10);
});

it('a lone read of an empty socket schedules no callback, but a loop of reads opens the barrier', () => {
  const { loop, barrier } = setUp();
  void barrier.wait();
  expect([loop.reactions, loop.turns]).toEqual([[], []]);
  for (let i = 0; i < 100; i++) void barrier.wait();
  expect([barrier.isOpen, loop.reactions.length]).toEqual([true, 1]);
});

it.each([
  [0.99, false],
  [1, true],
])('%f ms of work after the last peek, a reader waits for a new datagram: %s', (ms, isWaiting) => {
  const { loop, input, barrier } = setUp();
  void barrier.wait();
  input.peek.mockReturnValue(true);
  loop.now += ms;
  expect(barrier.wait() !== undefined).toBe(isWaiting);
});

it('a socket that was reported readable delays a reader without being asked', () => {
  const { input, barrier } = setUp();
  input.isReadDue = true;
  expect(barrier.wait()).toBeInstanceOf(Promise);
  expect(input.peek).not.toHaveBeenCalled();
});

it.each([
  ['linux', 1],
  ['win32', 2],
])('on %s, the reader of a plain socket waits for the end of %i turns', (platform, expected) => {
  const stub = vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
  onTestFinished(() => stub.mockRestore());
  const { loop, barrier } = setUp({ hasInput: false });
  barrier.arrivalsAtLook = 0;
  void barrier.wait();
  let turns = 0;
  for (; !barrier.isOpen; turns++) loop.turns.shift()();
  expect(turns).toBe(expected);
});

it('a flood delays a reader for a limited time, and only once', async () => {
  const { loop, barrier } = setUp();
  loop.hasUnhandled = true;
  const wait = barrier.wait();
  for (; loop.turns.length > 0 && loop.now < 100; loop.now++) loop.turns.shift()();
  await wait;
  expect([loop.now, barrier.wait()]).toEqual([MAX_CATCH_UP_MS + 1, undefined]);
});

it.each([
  [60, true],
  [100, false],
])('after %i ms without the CPU, a reader still waits for the remaining input: %s', (ms, isWaiting) => {
  const { loop, barrier } = setUp();
  loop.hasUnhandled = true;
  void barrier.wait();
  loop.turns.shift()();
  loop.now += ms;
  loop.throttled += ms;
  loop.turns.shift()();
  expect(barrier.isOpen).toBe(!isWaiting);
});

it('a pause in the first turn does not end the wait for the remaining input', () => {
  const { loop, input, barrier } = setUp();
  loop.hasUnhandled = true;
  input.read = () => (loop.now += 200);
  void barrier.wait();
  loop.turns.shift()();
  expect(barrier.isOpen).toBe(false);
});

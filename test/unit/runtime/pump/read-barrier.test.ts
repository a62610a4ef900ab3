import { expect, it, vi } from 'vitest';
import { MAX_CATCH_UP_MS, ReadBarrier, UNCHECKED_WORK_MS } from '../../../../lib/runtime/pump/read-barrier.js';

function setUp() {
  const loop = { now: 0, idle: 0, isFlooded: false, turns: [], reactions: [] };
  const input = { isReadDue: false, peek: vi.fn<() => boolean>(() => false), read() {} };
  const barrier = new ReadBarrier(
    { now: () => loop.now, idleTime: () => loop.idle, endOfTurn: turn => loop.turns.push(turn) },
    { input },
    { hasUnhandled: () => loop.isFlooded, handle() {}, afterReactions: each => loop.reactions.push(each) },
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

it('a socket that was reported readable delays a reader without being asked', () => {
  const { input, barrier } = setUp();
  input.isReadDue = true;
  expect(barrier.wait()).toBeInstanceOf(Promise);
  expect(input.peek).not.toHaveBeenCalled();
});

it('a flood delays a reader for a limited time, and only once', async () => {
  const { loop, barrier } = setUp();
  loop.isFlooded = true;
  const wait = barrier.wait();
  for (; loop.turns.length > 0 && loop.now < 100; loop.now++) loop.turns.shift()();
  await wait;
  expect([loop.now, barrier.wait()]).toEqual([MAX_CATCH_UP_MS + 1, undefined]);
});

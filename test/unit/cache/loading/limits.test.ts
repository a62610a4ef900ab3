import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { isAbortError } from '../../../../lib/cache/loading/abort-error.js';
import { LoadLimit } from '../../../../lib/cache/loading/load-limit.js';
import { Reader } from '../../../../lib/cache/loading/reader.js';
import { RefreshPauses } from '../../../../lib/cache/loading/refresh-pauses.js';
import { isSingleUse } from '../../../../lib/cache/loading/single-use.js';
import { gate } from '../../../support/nodes/cache-cluster.js';
import { follow, times } from '../cache-lab.js';

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

const readOf = (loadTimeoutMs = Infinity, loadId = '/k') => ({ loadId, settings: { loadTimeoutMs } });

describe('the next load of a key', () => {
  let limit;
  beforeEach(() => (limit = new LoadLimit(2, 5_000)));
  function start(id) {
    const { promise, open } = gate();
    limit.add({ read: readOf(Infinity, id), startedAt: performance.now() }, promise);
    return open;
  }

  it.each([
    [3, Infinity, 1_000],
    [4, Infinity, 2_000],
    [6, Infinity, 5_000],
    [4, 800, 100],
  ])('beside %i running ones, with a timeout of %d, waits %i ms', async (count, timeoutMs, ms) => {
    const read = readOf(timeoutMs);
    times(count, () => start());
    const promise = limit.wait(read);
    const waiting = follow(promise);
    await vi.advanceTimersByTimeAsync(ms - 1);
    expect([waiting.isDone, limit.allows(read), limit.wait(read) === promise]).toEqual([false, false, true]);
    await vi.advanceTimersByTimeAsync(1);
    expect([waiting.isDone, limit.allows(read), limit.wait(read)]).toEqual([true, true, undefined]);
  });

  it.each([
    ['one ends', false, ends => ends[0]()],
    ['another starts', true, () => start()],
  ])('stops waiting when %s', async (_, mustWait, act) => {
    const ends = times(3, () => start());
    const waiting = follow(limit.wait(readOf()));
    act(ends);
    await vi.advanceTimersByTimeAsync(0);
    const timers = vi.getTimerCount();
    expect([waiting.isDone, timers, limit.wait(readOf()) !== undefined, vi.getTimerCount()]).toEqual([
      true,
      0,
      mustWait,
      Number(mustWait),
    ]);
  });

  it.each([
    [4_999, false, false],
    [5_000, false, true],
    [999, true, false],
    [1_000, true, true],
  ])('ignores loads that are %i ms older than another, which has ended (%s): %s', async (ms, hasEnded, isAllowed) => {
    times(2, () => start());
    vi.advanceTimersByTime(ms);
    if (hasEnded) start()();
    await vi.advanceTimersByTimeAsync(0);
    start();
    expect(limit.allows(readOf())).toBe(isAllowed);
  });

  it.each([
    [false, true],
    [true, false],
  ])('is allowed once the table is full, unless the other key has ended (%s): %s', async (hasEnded, isAllowed) => {
    times(3, () => start());
    const end = start('/a');
    if (hasEnded) end();
    await vi.advanceTimersByTimeAsync(0);
    start('/b');
    expect(limit.allows(readOf())).toBe(isAllowed);
  });
});

it('the pause after a failed refresh doubles from 500 ms up to 10 s', () => {
  const [pauses, entry] = [new RefreshPauses(), {}];
  for (const ms of [500, 1_000, 2_000, 4_000, 8_000, 10_000]) {
    pauses.recordFailure(entry);
    expect([ms - 1, 1].map(step => [vi.advanceTimersByTime(step), pauses.isPaused(entry)][1])).toEqual([true, false]);
  }
});

it.each([
  [999, 32],
  [1_000, 2],
])('%i ms after the first aborted load, a reader takes up to %i new ones', (ms, count) => {
  const reader = new Reader();
  vi.advanceTimersByTime(5_000);
  reader.admitRetry();
  vi.advanceTimersByTime(ms);
  expect(1 + times(40, () => reader.admitRetry()).filter(Boolean).length).toBe(count);
});

const wrap = (error, depth) => (depth === 0 ? error : { cause: wrap(error, depth - 1) });

it.each([
  [wrap({ name: 'AbortError' }, 4), true],
  [wrap({ name: 'AbortError' }, 5), false],
  [{ code: 'ERR_CANCELED', cause: null }, true],
  ['AbortError', false],
])('the error %j comes from an abort: %s', (error, expected) => {
  expect(isAbortError(error)).toBe(expected);
});

const ITERATOR = { [Symbol.iterator]: 1, next: 1 };
const after = count => [...times(count, () => 0), ITERATOR];

it.each([
  ...['pipe', 'getReader', 'next'].map(name => [true, { [Symbol.asyncIterator]: 1, [name]: 1 }]),
  ...[Symbol.asyncIterator, Symbol.iterator, 'getStream', 'getHeaders', 'bodyUsed', 'arrayBuffer'].map(name => [
    false,
    { [name]: 1 },
  ]),
  [true, { getStream: 1, getHeaders: 1 }],
  [true, { bodyUsed: 1, arrayBuffer: 1 }],
  [true, after(31)],
  [false, after(32)],
  [false, { ...after(32) }],
  [true, Object.assign(Object.create(null), { a: null, b: ITERATOR })],
  [false, Object.assign(new Date(), { a: ITERATOR })],
])('a value can be read only once: %s (%#)', (expected, value) => {
  expect(isSingleUse(value)).toBe(expected);
});

import { afterEach, describe, expect, it, vi } from 'vitest';
import { startPair } from '../../support/nodes/cache-cluster.js';

const ABORT = AbortSignal.abort().reason;
const TIMEOUT = new DOMException('Too slow', 'TimeoutError');
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));
const answer = ms => () => sleep(ms).then(() => 'value');
const fail = (ms, error) => () => sleep(ms).then(() => Promise.reject(error));

/** `finish()` returns what each `read()` got, and after how many milliseconds. */
async function start(defaults = {}) {
  const { a: cache, warnings } = await startPair(defaults);
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  const reads = [];
  const read = (loader, options = {}) => {
    const startedAt = performance.now();
    const result = cache.wrap('k', loader, options).catch(error => error?.name);
    reads.push(result.then(value => [value, performance.now() - startedAt]));
  };
  const finish = () => vi.advanceTimersByTimeAsync(9_000).then(() => Promise.all(reads));
  return { cache, warnings, read, finish };
}

afterEach(() => vi.useRealTimers());

describe("a reader's loadTimeoutMs", () => {
  it('includes the wait for its turn', async () => {
    const { cache, read, finish } = await start({ loadTimeoutMs: 300 });
    for (let i = 0; i < 6; i++) {
      read(answer(5_000));
      await vi.advanceTimersByTimeAsync(10);
      await cache.invalidate('k');
    }
    expect(await finish()).toEqual(Array(6).fill(['GwyhLoadTimeoutError', 300]));
  });

  it('applies to a load that it joins, and does not end that load', async () => {
    const { read, finish, warnings } = await start();
    for (const loadTimeoutMs of [Infinity, 99, 101]) read(answer(100), { loadTimeoutMs });
    expect(await finish()).toEqual([
      ['value', 100],
      ['GwyhLoadTimeoutError', 99],
      ['value', 100],
    ]);
    expect(warnings).toEqual([expect.stringContaining('within 99 ms')]);
  });

  it('includes a second load, whose value is still stored', async () => {
    const { cache, read, finish } = await start({ loadTimeoutMs: 100 });
    read(fail(60, ABORT));
    read(answer(60));
    expect((await finish())[1]).toEqual(['GwyhLoadTimeoutError', 100]);
    expect(cache.has('k')).toBe(true);
  });

  it.each([0, 3])('keeps its loader from starting later, after %i invalidated loads', async count => {
    const { cache, read, finish } = await start();
    for (let i = 0; i < count; i++) {
      read(answer(100));
      await cache.invalidate('k');
    }
    read(fail(100, ABORT));
    const loader = vi.fn<() => void>();
    read(loader, { loadTimeoutMs: 50 });
    await finish();
    expect(loader).not.toHaveBeenCalled();
  });
});

describe('readers that have joined a load', () => {
  it.each([
    ['an AbortError', ABORT],
    ['a wrapped AbortError', new Error('Query failed', { cause: ABORT })],
    ['a cancellation of axios', { name: 'CanceledError', code: 'ERR_CANCELED' }],
  ])('share one new load after %s', async (_name, error) => {
    const { cache, read, finish } = await start();
    read(fail(10, error));
    for (let i = 0; i < 50; i++) read(answer(10));
    expect(await finish()).toEqual([[error.name, 10], ...Array(50).fill(['value', 20])]);
    expect(cache.stats().loads).toBe(2);
  });

  it.each([new Error('down'), TIMEOUT, { name: 'AbortError', cause: TIMEOUT }, null])(
    'share the error %s',
    async error => {
      const { read, finish } = await start();
      read(fail(10, error));
      read(answer(10));
      expect(await finish()).toEqual(Array(2).fill([error?.name, 10]));
    },
  );

  it.each([
    ['value', 32, 1],
    ['AbortError', 33, 1],
    ['value', 2, 2_000],
    ['AbortError', 3, 2_000],
  ])('get the %s after %i aborted loads of %i ms', async (expected, count, ms) => {
    const { read, finish } = await start();
    for (let i = 0; i < count; i++) read(fail(ms, ABORT));
    read(answer(10));
    expect((await finish()).at(-1)[0]).toBe(expected);
  });
});

const uncopyable = () => sleep(100).then(() => ({ total: () => 1 }));
const plain = () => sleep(100).then(() => ({ total: 1 }));

/** `burst()` returns how many loads three concurrent reads take, and how many milliseconds. */
async function startBursts() {
  const { cache } = await start();
  return async (key, loader) => {
    const [{ loads }, startedAt] = [cache.stats(), performance.now()];
    const reads = Promise.all([1, 2, 3].map(() => cache.wrap(key, loader))).then(() => performance.now());
    await vi.advanceTimersByTimeAsync(1_000);
    return [cache.stats().loads - loads, (await reads) - startedAt];
  };
}

describe('readers of a value that cannot be copied', () => {
  it('wait only for their own load once that is known, also for other keys with that prefix', async () => {
    const burst = await startBursts();
    await burst('report:1', uncopyable);
    expect(await burst('report:1', uncopyable)).toEqual([3, 100]);
    expect(await burst('report:2', uncopyable)).toEqual([3, 100]);
    expect(await burst('user:1', plain)).toEqual([1, 100]);
  });

  it('do not end the sharing of loads among keys whose values can be copied', async () => {
    const burst = await startBursts();
    await burst('report:1', uncopyable);
    await burst('report:2', plain);
    expect(await burst('report:1', uncopyable)).toEqual([3, 100]);
    expect(await burst('report:3', plain)).toEqual([1, 100]);
  });
});

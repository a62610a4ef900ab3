import { afterEach, expect, it, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { startPair } from '../../support/nodes/cache-cluster.js';

afterEach(() => vi.useRealTimers());

async function start(commitLagMs) {
  const pair = await startPair({ commitLagMs, staleMs: Infinity });
  vi.useFakeTimers({ toFake: ['performance'] });
  return pair;
}

/** Reads twice a second for 40 s, and returns the seconds at which the loader ran. */
async function loadTimes(cache, key = 'k', inner = () => 1) {
  const times = [];
  for (let second = 0; second < 40; second += 0.5) {
    await cache.wrap(key, () => (times.push(second), inner()), { tags: () => [`tag of ${key}`] });
    vi.advanceTimersByTime(500);
  }
  return times;
}

it.each([
  [0, 'its key', [0], a => a.invalidate('k')],
  [500, 'its key', [0, 0.5], a => a.invalidate('k')],
  ['16s', 'its key', [0, 1, 4, 16], a => a.invalidate('k')],
  ['30s', 'its tag', [0, 1, 4, 16, 30], a => a.invalidateTag('tag of k')],
  ['16s', 'everything', [0, 1, 4, 16], a => a.clear()],
  ['16s', 'another key', [0], a => a.invalidate('other')],
  ['16s', 'its key in a transaction', [0, 1], a => a.transaction(() => a.invalidate('k'))],
  ['16s', 'both kinds', [0, 1, 4, 16], a => a.invalidate('k').then(() => a.transaction(() => a.invalidate('k')))],
])('with commitLagMs %j and an invalidation of %s, a value loads at %j s', async (lag, _name, times, invalidate) => {
  const { a, b, settle } = await start(lag);
  await invalidate(a);
  await settle();
  expect(await loadTimes(b)).toEqual(times);
});

it("by default, a job's invalidation is rechecked at growing intervals for an hour", async () => {
  const { a, b, settle } = await start(undefined);
  await a.invalidate('k');
  await settle();
  const times = [];
  for (let second = 0; second < 4_000; second++) {
    await b.wrap('k', () => times.push(second), { ttlMs: Infinity });
    vi.advanceTimersByTime(1_000);
  }
  expect(times).toEqual([0, 1, 4, 16, 64, 256, 1_024, 3_600]);
});

it('a value is rechecked with those that it was built from, also in a cache without rechecks', async () => {
  const { a, instances } = await start('16s');
  const pages = new GwyhCache(instances[0].node, { commitLagMs: 0 });
  await a.invalidate('k');
  expect(await loadTimes(pages, 'page', () => a.wrap('k', () => 1))).toEqual([0, 1, 4, 16]);
});

it.each([
  [9_000, [0, 1, 4, 16]],
  [11_000, [0, 16]],
])('after %i further invalidations, a value loads at %j s', async (count, times) => {
  const { a } = await start('16s');
  // Sending so many would take seconds.
  a.storage.client.invalidateOthers = async () => {};
  await a.invalidate('k');
  for (let i = 0; i < count; i++) await a.invalidate(`${i}`);
  expect(await loadTimes(a)).toEqual(times);
});

it.each([
  ['missed', [0, 16]],
  ['join', [0]],
])('after a flush for the reason %j, a value loads at %j s', async (reason, times) => {
  const { a } = await start('16s');
  a.storage.flush(reason);
  expect(await loadTimes(a)).toEqual(times);
});

it('a long transaction loads a written value each time within commitLagMs, and others do not get it after its recheck', async () => {
  const { a } = await start('16s');
  await a.invalidate('k');
  expect(await a.transaction(() => loadTimes(a))).toEqual(Array.from({ length: 32 }, (_, i) => i / 2));
  expect(a.has('k')).toBe(false);
});

const fail = () => Promise.reject(new Error('down'));

/** The entry's first recheck is due. */
async function startDue(staleMs) {
  const pair = await start('16s');
  const read = loader => pair.a.wrap('k', loader, { staleMs }).catch(error => error.message);
  await pair.a.invalidate('k');
  await read(() => 'held');
  vi.advanceTimersByTime(1_000);
  return { ...pair, read };
}

it.each([
  [0, 0, 'down'],
  [5_000, 4_999, 'held'],
  [5_000, 5_000, 'down'],
])('with staleMs %i, a recheck that fails %i ms after it was due gives %j', async (staleMs, ms, expected) => {
  const { read } = await startDue(staleMs);
  vi.advanceTimersByTime(ms);
  expect(await Promise.all([read(fail), read(fail)])).toEqual([expected, expected]);
});

it('a reader waits for a recheck despite staleMs', async () => {
  const { read } = await startDue(5_000);
  expect(await read(() => 'new')).toBe('new');
});

it('a failed recheck draws a warning, and is repeated after a pause', async () => {
  const { read, warnings, settle } = await startDue(5_000);
  await read(fail);
  expect(await read(() => 'too early')).toBe('held');
  vi.advanceTimersByTime(500);
  await read(() => 'new');
  await settle();
  expect([await read(fail), warnings]).toEqual(['new', [expect.stringContaining('"staleMs"')]]);
});

it('a value that is invalidated during its failing recheck is not served', async () => {
  const { a, read } = await startDue(5_000);
  expect(await read(() => a.invalidate('k').then(fail))).toBe('down');
});

it('a transaction gets the error of a failed recheck', async () => {
  const { a, read } = await startDue(5_000);
  expect(await a.transaction(() => read(fail))).toBe('down');
});

import { setImmediate as turn } from 'node:timers/promises';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache } from '../../../../lib/cache/index.js';
import { gate, startLoad } from '../../../support/nodes/cache-cluster.js';
import { follow, partsOf, startLab } from '../cache-lab.js';

let cluster, clock, warnings, suspend, holdInput, cache, bus;
beforeEach(async () => {
  ({ cluster, clock, warnings, suspend, holdInput } = await startLab());
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  cache = new GwyhCache(cluster.nodes[0]);
  ({ bus } = partsOf(cache).client);
});

async function pass(ms = 0) {
  await clock.run(ms);
  await vi.advanceTimersByTimeAsync(ms);
}
const never = () => new Promise(() => undefined);

describe('a read waits for the input in the socket', () => {
  it.each([
    ['k', 'new'],
    ['other', 'old'],
  ])('before a hit, and after an invalidation of %s gets the %s value', async (key, expected) => {
    await cache.wrap('k', () => 'old');
    holdInput();
    const reading = cache.wrap('k', () => 'new');
    await turn();
    void cache.invalidate(key);
    await pass();
    expect(await reading).toBe(expected);
  });

  it.each([
    ['k', 'new'],
    ['other', 'old'],
  ])('before it joins a load, and after an invalidation of %s gets the %s value', async (key, expected) => {
    const finish = await startLoad(cache, 'k');
    holdInput();
    const reading = cache.wrap('k', () => 'new');
    await turn();
    void cache.invalidate(key);
    await pass();
    await finish('old');
    expect(await reading).toBe(expected);
  });

  it('but not before a miss', async () => {
    holdInput();
    expect(await cache.wrap('k', () => 'new')).toBe('new');
  });
});

it('a read that has waited for a gap notices a freeze', async () => {
  const gap = {};
  await cache.wrap('k', () => 'old');
  bus.freshness.opened(gap);
  const reading = cache.wrap('k', () => 'new');
  suspend();
  bus.freshness.closed(gap);
  expect(await reading).toBe('new');
});

it('a reader that has timed out calls no loader when the load that it has joined turns out to be invalid', async () => {
  const loader = vi.fn<() => void>();
  const finish = await startLoad(cache, 'k', { tags: () => ['t'] });
  await cache.invalidateTag('t');
  const reading = follow(cache.wrap('k', loader, { loadTimeoutMs: 50 }));
  await pass(50);
  await finish('old');
  await pass();
  expect([reading.error.name, loader.mock.calls]).toEqual(['GwyhLoadTimeoutError', []]);
});

describe('a reader in a transaction that has joined a load', () => {
  it.each([
    ['a value', 'first', 'first', Infinity],
    ['an abort', () => Promise.reject({ name: 'AbortError' }), 'own', Infinity],
    ['another error', () => Promise.reject('failed'), 'failed', Infinity],
    ['an iterator', () => [].values(), 'own', Infinity],
    ['an abort after its timeout', () => Promise.reject({ name: 'AbortError' }), 'GwyhLoadTimeoutError', 10],
  ])('that ends with %s', async (_, end, expected, loadTimeoutMs) => {
    const own = vi.fn<(...args) => unknown>(() => 'own');
    const { promise, open } = gate();
    const reading = cache.transaction(() => {
      follow(cache.wrap('k', () => promise.then(typeof end === 'function' ? end : () => end)));
      return cache.wrap('k', own, { loadTimeoutMs }).catch(error => error.name ?? error);
    });
    await pass(10);
    open();
    await pass();
    expect([await reading, own.mock.calls.length]).toEqual([expected, Number(expected === 'own')]);
  });
});

it('a transaction stores no undefined', async () => {
  await cache.transaction(() => cache.wrap('k', () => undefined));
  expect([cache.has('k'), bus.totals.cache.uncached]).toEqual([false, { undefined: 1 }]);
});

it.each([
  [() => Promise.reject('gone'), 'Cause: "gone"'],
  [() => Promise.reject(7), 'Cause: "Unknown error"'],
  [never, 'did not end within 50 ms'],
])('a failed refresh draws one warning (%#)', async (loader, text) => {
  const options = { ttlMs: 10, staleMs: 5_000, loadTimeoutMs: 50 };
  await cache.wrap('k', () => 'old', options);
  await pass(10);
  expect(await cache.wrap('k', loader, options)).toBe('old');
  await pass(50);
  expect(warnings).toEqual([expect.stringContaining(text)]);
});

it.each([
  ['has a replica', 1, () => undefined],
  ['has seen its last replica leave', 0, () => cluster.outcome(cluster.nodes[1].close())],
])('at the end of a node that %s, an open transaction sends %i invalidations', async (_, count, act) => {
  await act();
  void cache.transaction(() => cache.invalidate('k').then(never));
  await cache.transaction(() => cache.invalidate('ended'));
  const sent = bus.totals.cache.invalidationsSent;
  await cluster.outcome(cluster.nodes[0].close());
  expect(bus.totals.cache.invalidationsSent - sent).toBe(count);
});

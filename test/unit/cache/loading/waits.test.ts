import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { decode } from '../../../../lib/cache/bus/invalidation-codec.js';
import { InvalidationBus } from '../../../../lib/cache/bus/invalidation-bus.js';
import { GwyhCache } from '../../../../lib/cache/index.js';
import { Log } from '../../../../lib/shared/log.js';
import { gate, startLoad } from '../../../support/nodes/cache-cluster.js';
import { follow, scriptNode } from '../scripted-node.js';

let node, internals, cache, bus, warnings, sent, endListeners;
const logger = { warn: line => warnings.push(line) };
function start() {
  [warnings, sent, endListeners] = [[], [], new Set()];
  const channel = () => ({
    broadcast: async payload => void sent.push(decode(payload).invalidation),
    onBroadcast() {},
  });
  ({ node, internals } = scriptNode({ isRunning: true, freezeCount: 0, channel }));
  Object.assign(internals, {
    logger: new Log(logger, []),
    whenInputHandled() {},
    onEnd: listener => endListeners.add(listener) && (() => endListeners.delete(listener)),
  });
  cache = new GwyhCache(node, { logger });
  bus = InvalidationBus.of(node);
}
beforeEach(() => {
  vi.useFakeTimers();
  start();
});
afterEach(() => void vi.useRealTimers());

const pass = (ms = 0) => vi.advanceTimersByTimeAsync(ms);
const never = () => new Promise(() => undefined);
/** Leaves input in the socket. Returns a function that ends the wait for it. */
function holdInput() {
  const { promise, open } = gate();
  internals.whenInputHandled = () => promise;
  return () => [(internals.whenInputHandled = () => undefined), open()];
}

describe('a read waits for the input in the socket', () => {
  it.each([
    ['k', 'new'],
    ['other', 'old'],
  ])('before a hit, and after an invalidation of %s gets the %s value', async (key, expected) => {
    await cache.wrap('k', () => 'old');
    const release = holdInput();
    const reading = cache.wrap('k', () => 'new');
    await pass();
    await cache.invalidate(key);
    release();
    expect(await reading).toBe(expected);
  });

  it.each([
    ['k', 'new'],
    ['other', 'old'],
  ])('before it joins a load, and after an invalidation of %s gets the %s value', async (key, expected) => {
    const finish = await startLoad(cache, 'k');
    const release = holdInput();
    const reading = cache.wrap('k', () => 'new');
    await pass();
    await cache.invalidate(key);
    release();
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
  node.freezeCount++;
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
  [true, [{ id: '/k', isParting: true }]],
  [false, []],
])('at the end of a node that may have replicas (%s), an open transaction sends %j', async (hasInstances, expected) => {
  internals.connectivity = { mayHaveInstances: () => hasInstances };
  const { promise, open } = gate();
  const working = cache.transaction(() => cache.invalidate('k').then(() => promise));
  await cache.transaction(() => cache.invalidate('ended'));
  sent.length = 0;
  endListeners.forEach(listener => listener());
  expect(sent).toMatchObject(expected);
  open();
  await working;
  expect(endListeners.size).toBe(0);
});

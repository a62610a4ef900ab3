import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { ALL } from '../../../../lib/cache/base/invalidation.js';
import { momentOf } from '../../../../lib/cache/base/moment.js';
import { InvalidationBus } from '../../../../lib/cache/bus/invalidation-bus.js';
import { GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { transportInternalsOf } from '../../../../lib/runtime/internal.js';
import { startLab } from '../cache-lab.js';

let node, clock, warnings, suspend, holdInput, entries, bus;
function createEntries(options) {
  entries = new GwyhKeyvStore(node, { sharedStoreLagMs: 1_000, ...options })['entries'];
  entries.namespace = 'a';
}
beforeEach(async () => {
  ({ node, clock, warnings, suspend, holdInput } = await startLab());
  vi.useFakeTimers({ now: 1_000, toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  createEntries();
  bus = InvalidationBus.of(node);
});

const KEY = { kind: 'key', id: '1:a/k' };
const fill = async (key = 'k', data = 'v') => [await entries.get(key), await entries.set(key, data)][1];

it('the statistics count hits, misses, fills, invalidated entries and flushes', async () => {
  for (const key of ['k', 'b', 'c']) await fill(key);
  await entries.set('written', 'v');
  await Promise.all([entries.get('k'), entries.getWithExpiry('k'), entries.getWithExpiry('late'), entries.has('k')]);
  entries.apply(KEY, 'other');
  entries.flush('missed');
  expect(await entries.set('late', 'v')).toBe(false);
  expect(entries.stats()).toMatchObject({
    hits: 2,
    misses: 4,
    loads: 4,
    discardedLoads: 1,
    invalidated: 4,
    flushes: 1,
    entries: 0,
  });
  expect([bus.totals.keyv.uncached, bus.totals.keyv.flushes.last.entries]).toEqual([{ overtaken: 1 }, 3]);
});

it('a flush for a gap keeps the later entries', async () => {
  await fill('k');
  const { sequence } = momentOf(clock);
  await fill('b');
  entries.flush('gap', sequence);
  expect(entries.keysWithTag('1:a')).toEqual(['b']);
});

it('a tool sees an entry until it expires', async () => {
  await entries.set('k', 'v', 500);
  const look = () => [entries.inspect(KEY.id)?.expiresInMs, entries.keysWithTag('1:a').length];
  expect([entries.countWithTag('1:a'), [...entries.ids('key')], await entries.getWithExpiry('k')]).toEqual([
    1,
    [KEY.id],
    { value: 'v', expires: 1_500 },
  ]);
  expect([499, 1].map(ms => [vi.setSystemTime(Date.now() + ms), look()][1])).toEqual([
    [1, 1],
    [undefined, 0],
  ]);
  expect([await entries.has('k'), entries.stats().entries]).toEqual([false, 0]);
});

it.each([
  ['get', 'k'],
  ['set', 'b'],
  ['inspect', KEY.id],
  ['keysWithTag', '1:a'],
])('%s() notices a freeze', async (method, argument) => {
  await fill();
  suspend();
  await entries[method](argument);
  expect(entries.stats().flushes).toBe(1);
});

it.each([
  ['another instance invalidates it', undefined, () => entries.apply(KEY, 'other')],
  ['this store sets it', 'v', () => entries.set('k', 'new')],
  ['this store deletes it', 'v', () => entries.delete('k')],
])('a read that waits for the socket, while %s, gets %s', async (_, expected, act) => {
  await fill();
  holdInput();
  const reading = entries.get('k');
  void act();
  await clock.run(0);
  expect(await reading).toBe(expected);
});

it.each([
  ['its key', false, () => entries.apply(KEY, 'other')],
  ['its namespace', false, () => entries.apply({ kind: 'tag', id: '1:a' }, 'other')],
  ['everything', false, () => entries.apply(ALL, 'other')],
  ['another namespace', true, () => entries.apply({ kind: 'tag', id: '1:b' }, 'other')],
  ['something that has not arrived', false, () => bus.freshness.opened({})],
])('a fill just after the invalidation of %s is still served after a second: %s', async (_, isServed, act) => {
  act();
  await fill();
  const held = [];
  for (const ms of [999, 1]) held.push([clock.advance(ms), await entries.has('k')][1]);
  expect(held).toEqual([true, isServed]);
});

it('a bypassed store serves and stores nothing, but still invalidates', async () => {
  await fill();
  transportInternalsOf(node).shutdown.announceEnd();
  expect([await entries.has('k'), await fill('b'), bus.totals.keyv.uncached]).toEqual([false, false, { bypass: 1 }]);
  expect(bus.totals.keyv.invalidationsSent).toBe(2);
});

it('a store uses only the ids of its own namespace', () => {
  expect(['1:a', '0:', '1:b'].map(path => entries.uses(path))).toEqual([true, false, false]);
});

it('values from direct use are serialized with their expiry, unless they are already, have no JSON, or grow too large', async () => {
  createEntries({ maxBytes: 1_000 });
  const values = { plain: 1, done: '{"value":2}', big: 1n, growing: '\0'.repeat(200) };
  for (const [key, value] of Object.entries(values)) await entries.set(key, value, key === 'plain' ? 500 : 0);
  entries.serializeAll(JSON.stringify);
  const held = await Promise.all(Object.keys(values).map(key => entries.get(key)));
  expect(held).toEqual(['{"value":1,"expires":1500}', '{"value":2}', undefined, undefined]);
  expect(warnings).toEqual([expect.stringContaining('it takes more than 1000 bytes')]);
});

import { setImmediate as turn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { startPair } from '../../support/nodes/cache-cluster.js';
import { times } from './cache-lab.js';

const tableOf = (rows, lock = part => part) => lock(times(rows, id => lock({ id, name: 'city' })));

it.each([
  ['rows', () => tableOf(20_000)],
  ['a buffer', () => Buffer.alloc(2_000_000)],
])('concurrent readers of %s do not all hold a copy at once, at a miss or at hits', async (_name, load) => {
  const { a } = await startPair();
  let [holding, most] = [0, 0];
  async function read() {
    await a.wrap('k', load);
    most = Math.max(most, ++holding);
    await turn();
    holding--;
  }
  await Promise.all(times(40, read));
  await Promise.all(times(40, read));
  expect([most <= 16, a.stats().loads]).toEqual([true, 1]);
});

it.each([
  ['is large and read often', 1, () => tableOf(5_000), 0],
  ['is a dictionary of texts', 1, () => Object.fromEntries(times(3_000, id => [`label.${id}`, 'text'])), 0],
  ['is large and read rarely', 0, () => tableOf(5_000), 100],
  ['is large and frozen', 0, () => tableOf(5_000, Object.freeze), 0],
  ['is small', 0, () => tableOf(1_000), 0],
])('a value that %s draws %i warnings of its copies', async (_name, count, load, pauseMs) => {
  const { a, warnings } = await startPair();
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => vi.useRealTimers());
  for (let read = 0; read < 100; read++) await a.wrap('cities', load).then(() => vi.advanceTimersByTime(pauseMs));
  expect(warnings).toEqual(Array(count).fill(expect.stringMatching(/"cities".*Freeze it.*/)));
});

it.each([
  ['maxBytes ends the hits', 1, { maxBytes: 50_000 }, i => i % 100],
  ['maxBytes evicts keys that nobody reads again', 0, { maxBytes: 50_000 }, i => i],
  ['maxBytes evicts little of what is read', 0, { maxBytes: 50_000 }, i => (i % 10 === 0 ? i % 1_000 : 1)],
  ['maxEntries ends the hits', 0, { maxEntries: 50 }, i => i % 100],
])('if %s, %i warnings name maxBytes', async (_name, count, options, idOf) => {
  const { a, warnings } = await startPair(options);
  for (let i = 0; i < 3_000; i++) await a.wrap(`page:${idOf(i)}`, () => 'x'.repeat(1_000));
  expect(a.stats().evictions).toBeGreaterThan(200);
  expect(warnings).toEqual(Array(count).fill(expect.stringMatching(/"page:.*reason: evicted.*"maxBytes"/)));
});

import { expect, it } from 'vitest';
import { startPair } from '../../support/nodes/cache-cluster.js';

/** Lets 12 readers share the load of a table, and returns the most that resume within one turn of the event loop. */
async function countReadersInOneTurn(options) {
  const { a } = await startPair({ maxBytes: 350_000, ...options });
  const table = [{ text: 'x'.repeat(100_000) }];
  let inThisTurn = 0;
  let most = 0;
  async function read() {
    expect(await a.wrap('table', async () => table)).toEqual(table);
    if (inThisTurn === 0) process.nextTick(() => (inThisTurn = 0));
    most = Math.max(most, ++inThisTurn);
  }
  await Promise.all(Array.from({ length: 12 }, read));
  expect(a.stats().loads).toBe(1);
  return most;
}

it('the readers of one load make at most maxBytes of copies at once', async () => {
  expect(await countReadersInOneTurn()).toBe(3);
});

it.each([{ maxBytes: '2MiB' }, { copy: false }])('with %o, they all resume together', async options => {
  expect(await countReadersInOneTurn(options)).toBe(12);
});

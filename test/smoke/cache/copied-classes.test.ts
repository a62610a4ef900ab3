import { expect, it } from 'vitest';
import { startPair } from '../../support/nodes/cache-cluster.js';

class Month {
  static JANUARY = new Month('January');
  static FEBRUARY = new (class extends Month {})('February');

  constructor(name) {
    this.names = [name];
  }
}

it('a static constant of a class keeps its identity, and any other instance is copied', async () => {
  const { a } = await startPair();
  const read = () =>
    a.wrap('k', () => ({ due: Month.JANUARY, paid: new Set([Month.FEBRUARY]), own: new Month('May') }));
  for (const { due, paid, own } of [await read(), await read()]) {
    expect(due).toBe(Month.JANUARY);
    expect(paid.has(Month.FEBRUARY)).toBe(true);
    expect(own.names.push('changed')).toBe(2);
  }
  expect(a.stats().loads).toBe(1);
});

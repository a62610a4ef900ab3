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

const states = new WeakMap();

class Price {
  currency = 'EUR';

  constructor() {
    states.set(this, { cents: 500 });
  }
}

class ThroughVariable extends Price {
  get cents() {
    const state = states.get(this);
    return state.cents;
  }
}

class ThroughChain extends Price {
  get cents() {
    return states.get(this)?.cents;
  }
}

class WithMemo extends Price {
  get cents() {
    const memo = states.get(this);
    if (memo) return memo.cents;
    return 500;
  }
}

it.each([
  ['through a variable is not cached', ThroughVariable, 2],
  ['through an optional chain is not cached', ThroughChain, 2],
  ['only as a memo is cached', WithMemo, 1],
])('an instance that reads a WeakMap %s', async (_, Type, loads) => {
  const { a } = await startPair();
  const read = async () => (await a.wrap('k', () => new Type())).cents;
  expect([await read(), await read(), a.stats().loads]).toEqual([500, 500, loads]);
});

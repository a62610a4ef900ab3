import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { MAX_SCOPES, ScopeBudget, ScopeLog } from '../../../../lib/engine/broadcast/stream/scope-log.js';

it('finds the zones that each sequence was first added with, in any order', async () => {
  const scope = fc.tuple(fc.integer({ min: 1, max: 40 }), fc.nat(8), fc.constantFrom('a', 'b'));
  await fc.assert(
    fc.property(fc.array(scope), scopes => {
      const log = new ScopeLog(new ScopeBudget());
      const expected = Array(50).fill(undefined);
      for (const [first, more, zone] of scopes) {
        log.add(first, first + more, [zone]);
        for (let sequence = first; sequence <= first + more; sequence++) expected[sequence] ??= zone;
      }
      expect(expected.map((_, sequence) => log.find(sequence)?.zones[0])).toEqual(expected);
    }),
    { seed: 1 },
  );
});

it('merges adjacent scopes, and evicts the oldest of all streams at the limit', () => {
  const budget = new ScopeBudget();
  const [steady, alternating] = [new ScopeLog(budget), new ScopeLog(budget)];
  for (let sequence = 1; sequence <= 1_000; sequence++) steady.add(sequence, sequence, ['a']);
  for (let i = 1; i < MAX_SCOPES; i++) alternating.add(2 * i, 2 * i, ['a']);
  expect(steady.find(7)).toEqual({ first: 1, last: 1_000, zones: ['a'] });
  for (const i of [MAX_SCOPES, MAX_SCOPES + 1]) alternating.add(2 * i, 2 * i, ['a']);
  expect([steady.find(7), alternating.find(2), alternating.find(4)?.first]).toEqual([undefined, undefined, 4]);
});

import { expect, it } from 'vitest';
import { LookupCache } from '../../../lib/shared/lookup-cache.js';

function offerAll(cache, from, to) {
  for (let key = from; key < to; key++) cache.offer(key, -key);
}

it('keeps its first 1,024 entries while further keys are offered', () => {
  const cache = new LookupCache();
  offerAll(cache, 0, 10_000);
  expect(cache.offer('refused', 1)).toBe(1);
  expect([cache.size, cache.get(1_023), cache.get(1_024)]).toEqual([1_024, -1_023, undefined]);
});

it('makes room for new keys after 16,384 refusals, each time', () => {
  const cache = new LookupCache();
  for (let round = 0; round < 2; round++) {
    offerAll(cache, 0, 1_024 + 16_383);
    expect(cache.size).toBe(1_024);
    offerAll(cache, 20_000, 20_001);
    expect(cache.size).toBe(0);
  }
});

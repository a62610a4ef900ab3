import { expect, it } from 'vitest';
import { distributionOf, mean, median } from '../distribution.js';

it('a distribution has the least value that enough of the samples do not exceed', () => {
  const values = Array.from({ length: 200 }, (_, i) => 200 - i);
  expect(distributionOf(values)).toEqual({ p50: 100, p99: 198, max: 200 });
  expect(distributionOf([7.123])).toEqual({ p50: 7.12, p99: 7.12, max: 7.12 });
  expect(distributionOf([])).toBeUndefined();
});

it.each([
  [[9, 1, 5], 5],
  [[8.25, 1.75], 5],
  [[10, 1, 2, 100], 6],
  [[], NaN],
])('the median of %j is %d', (values, expected) => {
  expect(median(values)).toBe(expected);
});

it('a mean counts every value', () => {
  expect(mean([9, 1, 6])).toBe(16 / 3);
});

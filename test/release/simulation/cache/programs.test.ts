import { expect, it } from 'vitest';
import { checkPrograms } from '../../../support/cache-programs/compare.js';

it.each([
  ['an ORM', 3_000],
  ['an ORM and a bare driver', 3_000],
  ['a library that is not tracked', 2_000],
])('with %s, %i random programs read what they would without a cache', async (setup, count) => {
  const [{ hits }] = await checkPrograms(setup, count);
  expect(hits).toBeGreaterThan(count);
});

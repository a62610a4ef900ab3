import { expect, it } from 'vitest';
import { checkPrograms } from '../../../support/cache-programs/compare.js';

it.each([
  ['transactions', 3_000],
  ['commitLagMs', 1_500],
  ['neither option', 500],
])('with %s, %i random programs read what they would without a cache', async (setup, count) => {
  const [{ hits }] = await checkPrograms(setup, count);
  expect(hits).toBeGreaterThan(count);
});

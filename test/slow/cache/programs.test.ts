import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { ALLOWED_DIFFERENCES } from '../../support/cache-programs/allowed-differences.js';
import { checkPrograms } from '../../support/cache-programs/compare.js';

it.each([
  ['an ORM', 120],
  ['an ORM and a bare driver', 40],
  ['a library that is not tracked', 40],
])('with %s, %i random programs read what they would without a cache', async (setup, count) => {
  const [{ hits, fetches, checks }] = await checkPrograms(setup, count);
  expect(Math.min(hits, fetches, checks)).toBeGreaterThan(0);
});

it.each(ALLOWED_DIFFERENCES)('the manual says $sentence', ({ page, sentence }) => {
  const text = readFileSync(new URL(`../../../docs/${page}`, import.meta.url), 'utf8');
  expect(text.replaceAll(/\s+/g, ' ')).toContain(sentence);
});

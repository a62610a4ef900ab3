import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { isForMaintainers, PAGES, ROOT } from './pages.js';

/** The pages that `npm run docs` generates from `lib`. */
const GENERATED = /reference[\\/](api[\\/]|warnings\.md$)/;

it('the manual has at most 39,000 written words, so that a new topic replaces an old one', () => {
  const pages = PAGES.filter(page => !isForMaintainers(page) && !GENERATED.test(page));
  const words = pages.flatMap(page => readFileSync(join(ROOT, page), 'utf8').match(/\S+/g) ?? []);
  expect(words.length).toBeLessThanOrEqual(39_000);
});

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { PAGES, ROOT } from './pages.js';

it('no page runs the command line through a launcher that may download a package of its name', () => {
  const launcher = /\b(npx|pnpx|bunx|dlx|npm (exec|x))( -\S*)* nestjs-gwyh/;
  expect(PAGES.filter(page => launcher.test(readFileSync(join(ROOT, page), 'utf8')))).toEqual([]);
});

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DIRECTORY } from '../../repository/docs/api-reference/entry-points.mjs';
import { generatePages } from '../../repository/docs/api-reference/generate.mjs';

it('the API reference matches the doc comments', async () => {
  const saved = readdirSync(DIRECTORY).map(page => [page, readFileSync(join(DIRECTORY, page), 'utf8')]);
  expect(Object.fromEntries(saved), 'run "npm run docs"').toEqual(Object.fromEntries(await generatePages()));
});

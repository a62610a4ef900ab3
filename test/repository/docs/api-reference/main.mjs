// Writes docs/reference/api from the doc comments: npm run docs
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DIRECTORY } from './entry-points.mjs';
import { generatePages } from './generate.mjs';

const pages = await generatePages();
rmSync(DIRECTORY, { recursive: true, force: true });
mkdirSync(DIRECTORY);
for (const [page, text] of pages) writeFileSync(join(DIRECTORY, page), text);

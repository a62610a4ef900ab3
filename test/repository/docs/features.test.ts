import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { checkedRows } from './markdown-tables.js';
import { ROOT } from './pages.js';

const ROWS = checkedRows('internals/README.md', 'features');

const matchesIn = (cell, pattern) => [...cell.matchAll(pattern)].map(([, path]) => path);

it.each(ROWS)(
  "the maintainers' index names existing source, tests and pages for: %s",
  (_name, source, tests, pages) => {
    const columns = [
      matchesIn(source, /`(.+?)`/g).map(path => `lib/${path}`),
      matchesIn(tests, /`(.+?)`/g).map(path => `test/${path}`),
      matchesIn(pages, /\]\(([^#)]+)/g).map(path => `docs/internals/${path}`),
    ];
    expect(columns).not.toContainEqual([]);
    expect(columns.flat().filter(path => !existsSync(join(ROOT, path)))).toEqual([]);
  },
);

it("the maintainers' index has a feature for each folder of lib", () => {
  const named = new Set(ROWS.flatMap(([, source]) => matchesIn(source, /`([\w-]+)[^`]*`/g)));
  const folders = readdirSync(join(ROOT, 'lib'), { withFileTypes: true }).filter(entry => entry.isDirectory());
  expect(named).toEqual(new Set(folders.map(({ name }) => name)));
});

import { execSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, normalize } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  EXAMPLES,
  flatten,
  isForMaintainers,
  type MarkdownNode,
  PAGES,
  parseMarkdown,
  parsePages,
  ROOT,
} from '../../repository/docs/pages.js';

const pages = await parsePages();

// The manual is read in node_modules too, so its links may only lead to files of the package.
const packed = listPackedDocuments();

/** The contents say of this one link that it works only in the repository. */
const isEntryForMaintainers = (page: string, target: string) =>
  page === join('docs', 'README.md') && target === join('docs', 'contributing.md');

function canReach(page: string, target: string) {
  const isInRepository = isForMaintainers(page) || isEntryForMaintainers(page, target);
  return isInRepository ? existsSync(join(ROOT, target)) : packed.has(target);
}

/** Packs a copy without scripts, so that npm does not replace the build under other tests. */
function listPackedDocuments() {
  const cwd = mkdtempSync(join(tmpdir(), 'gwyh-links-'));
  try {
    for (const path of ['README.md', 'LICENSE', 'docs']) {
      cpSync(join(ROOT, path), join(cwd, path), { recursive: true, filter: file => basename(file) !== 'node_modules' });
    }
    const { name, version, files } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
    writeFileSync(join(cwd, 'package.json'), JSON.stringify({ name, version, files }));
    const [tarball] = Object.values(
      JSON.parse(execSync('npm pack --dry-run --json', { cwd, encoding: 'utf8', stdio: 'pipe' })),
    );
    return new Set(tarball.files.map(({ path }) => normalize(path)));
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

/** Heading anchors as GitHub generates them. */
function anchorsOf(nodes: MarkdownNode[]) {
  const anchors = new Set<string>();
  for (const heading of nodes.filter(({ type }) => type === 'heading')) {
    const text = flatten(heading)
      .map(({ value }) => value ?? '')
      .join('');
    const slug = text
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-');
    let anchor = slug;
    for (let repeat = 1; anchors.has(anchor); repeat++) anchor = `${slug}-${repeat}`;
    anchors.add(anchor);
  }
  return anchors;
}

function brokenLinks(page: string, nodes: MarkdownNode[]) {
  return nodes
    .flatMap(({ url }) => (url === undefined || URL.canParse(url) ? [] : url))
    .filter(url => {
      const [path, anchor] = url.split('#').map(decodeURIComponent);
      const target = path === '' ? page : join(dirname(page), path);
      if (!canReach(page, target)) return true;
      return anchor !== undefined && pages.has(target) && !anchorsOf(pages.get(target)!).has(anchor);
    });
}

describe('relative links', () => {
  it.each(PAGES)('in %s lead to files that its reader has, and to their headings', page => {
    expect(brokenLinks(page, pages.get(page)!)).toEqual([]);
  });

  it('are reported when the file or heading is missing', async () => {
    const nodes = await parseMarkdown(
      '[a](#license) [b](#none) ![c](none.svg) [d](docs/guides/events.md#none) `[e](code)`',
    );
    expect(brokenLinks('README.md', nodes)).toEqual(['#none', 'none.svg', 'docs/guides/events.md#none']);
  });

  it('are reported when the file exists, but is not packed', async () => {
    const nodes = await parseMarkdown('[a](lib/index.ts) [b](package.json) [c](docs/internals/README.md)');
    expect(brokenLinks('README.md', nodes)).toEqual(['lib/index.ts', 'docs/internals/README.md']);
  });

  it('lead from the README to every page and example file', () => {
    const reached = new Set(['README.md']);
    for (const page of reached) {
      for (const { url } of pages.get(page) ?? []) if (url) reached.add(join(dirname(page), url.split('#')[0]));
    }
    const examples = readdirSync(join(ROOT, EXAMPLES)).map(name => join(EXAMPLES, name));
    expect([...PAGES, ...examples].filter(file => !reached.has(file))).toEqual([]);
  });
});

it('the package has every page for users, and none for maintainers', () => {
  expect(PAGES.filter(page => packed.has(page) === isForMaintainers(page))).toEqual([]);
});

function isAlive(url: string) {
  const [path, anchor] = url.split('#');
  const nodes = pages.get(normalize(path));
  return nodes !== undefined && (anchor === undefined || anchorsOf(nodes).has(anchor));
}

it('the pages that comments and messages in lib name exist, with their headings', () => {
  const named = readdirSync(join(ROOT, 'lib'), { recursive: true, encoding: 'utf8' })
    .filter(file => /\.c?ts$/.test(file))
    .flatMap(file => readFileSync(join(ROOT, 'lib', file), 'utf8').match(/\bdocs\/[\w/.-]+\.md(#[\w-]+)?/g) ?? []);
  expect(named.length).toBeGreaterThan(0);
  expect(named.filter(url => !isAlive(url))).toEqual([]);
});

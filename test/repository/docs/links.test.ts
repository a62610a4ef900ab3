import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { flatten, type MarkdownNode, PAGES, parseMarkdown, parsePages, ROOT } from './pages.js';

const pages = await parsePages();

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
      if (!existsSync(join(ROOT, target))) return true;
      return anchor !== undefined && pages.has(target) && !anchorsOf(pages.get(target)!).has(anchor);
    });
}

describe('relative links', () => {
  it.each(PAGES)('in %s lead to existing files and headings', page => {
    expect(brokenLinks(page, pages.get(page)!)).toEqual([]);
  });

  it('are reported when the file or heading is missing', async () => {
    const nodes = await parseMarkdown(
      '[a](#license) [b](#none) ![c](none.svg) [d](docs/guides/events.md#none) `[e](code)`',
    );
    expect(brokenLinks('README.md', nodes)).toEqual(['#none', 'none.svg', 'docs/guides/events.md#none']);
  });
});

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ParserOptions } from 'prettier';
import { parsers } from 'prettier/plugins/markdown';

export const ROOT = fileURLToPath(new URL('../../../', import.meta.url));

/** What belongs to the documentation site, and so is neither a page nor in the package. */
const SITE = new Set(['.vitepress', 'index.md', 'node_modules'].map(name => join('docs', name)));

function pagesIn(folder: string): string[] {
  return readdirSync(join(ROOT, folder), { withFileTypes: true }).flatMap(entry => {
    const path = join(folder, entry.name);
    if (SITE.has(path)) return [];
    if (entry.isDirectory()) return pagesIn(path);
    return path.endsWith('.md') ? path : [];
  });
}

/** The README and every page under docs/, relative to the root. */
export const PAGES = ['README.md', ...pagesIn('docs')];

/** The parts of an mdast node that the tests read. */
export interface MarkdownNode {
  type: string;
  value?: string;
  url?: string;
  lang?: string;
  meta?: string;
  children?: MarkdownNode[];
  position: { start: { line: number } };
}

export function flatten(node: MarkdownNode): MarkdownNode[] {
  return [node, ...(node.children ?? []).flatMap(flatten)];
}

export async function parseMarkdown(text: string) {
  return flatten(await parsers.markdown.parse(text, {} as ParserOptions));
}

/** All nodes of each page, in document order. */
export async function parsePages() {
  const pages = new Map<string, MarkdownNode[]>();
  for (const page of PAGES) pages.set(page, await parseMarkdown(readFileSync(join(ROOT, page), 'utf8')));
  return pages;
}

/** The name in the title of a code block: `main` for `ts title="src/main.ts"`. */
export function fileNameOf(meta: string | undefined) {
  return /^title="src\/(.+)\.ts"$/.exec(meta ?? '')?.[1];
}

/** The tested file that a code block quotes: `test/a.ts` for `ts from="test/a.ts"`. */
export function quotedFileOf(meta: string | undefined) {
  return /^from="(.+)"$/.exec(meta ?? '')?.[1];
}

/** Follows an example's advice on imports, because the tests run it as an ES module. */
export function asEsModule(source: string): string {
  return source.replaceAll("'; // add .js in an ES module project", ".js';");
}

import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ParserOptions } from 'prettier';
import { parsers } from 'prettier/plugins/markdown';

export const ROOT = fileURLToPath(new URL('../../../', import.meta.url));

/** What belongs to the documentation site, and so is neither a page nor in the package. */
const SITE = new Set(['.vitepress', 'index.md', 'node_modules'].map(name => join('docs', name)));

/** The files that the recipes and the migration guide tell a reader to copy. */
export const EXAMPLES = join('docs', 'examples');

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

/** Whether a page is only for maintainers, and so is not in the package. */
export const isForMaintainers = (page: string) => /^docs[\\/](internals[\\/]|contributing\.md$)/.test(page);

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

/** Treats each link to a file in docs/examples as a code block with that file's name and text. */
export function withLinkedExamples(page: string, nodes: MarkdownNode[]): MarkdownNode[] {
  return nodes.map(node => {
    const file = join(dirname(page), node.url ?? '');
    if (dirname(file) !== EXAMPLES) return node;
    const [lang, value] = [extname(file).slice(1), readFileSync(join(ROOT, file), 'utf8')];
    return { type: 'code', lang, meta: `title="src/${basename(file)}"`, value, position: { start: { line: 0 } } };
  });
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

import { cpSync } from 'node:fs';
import { join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { MarkdownRenderer } from 'vitepress';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));

/** The files other than pages that a link leads to, such as a Dockerfile, by their paths in the repository. */
const linkedFiles = new Set<string>();

/** Translates links between the repository's files. On the site, `docs` is the root and the README is the home page. */
export function repositoryLinks(md: MarkdownRenderer): void {
  md.core.ruler.push('repository-links', ({ tokens, env }) => {
    for (const token of tokens.flatMap(({ children }) => children ?? [])) {
      const attribute = token.type === 'image' ? 'src' : 'href';
      const url = token.attrGet(attribute);
      if (url === null || url.startsWith('#') || URL.canParse(url)) continue;
      token.attrSet(attribute, translate(url, env.relativePath, token.type === 'image'));
    }
  });
}

/** Fails if a file is missing. VitePress itself checks only the links to pages. */
export function copyLinkedFiles(outDir: string): void {
  for (const file of linkedFiles) cpSync(join(ROOT, file), join(outDir, textPathOf(file)));
}

function translate(url: string, page: string, isImage: boolean): string {
  const [path, anchor] = url.split('#');
  const folder = posix.dirname(page);
  const file = page === 'index.md' ? path : posix.join('docs', folder, path);
  const isShown = isImage || file.endsWith('.md');
  if (!isShown) linkedFiles.add(file);
  const target = `./${posix.relative(folder, isShown ? sitePathOf(file) : textPathOf(file))}`;
  return anchor === undefined ? target : `${target}#${anchor}`;
}

function sitePathOf(file: string): string {
  return file === 'README.md' ? 'index.md' : file.replace(/^docs\//, '');
}

/** With this ending, a browser shows the file, and VitePress does not take it for a page. */
function textPathOf(file: string): string {
  return `${sitePathOf(file)}.txt`;
}

import { readFileSync } from 'node:fs';
import type { DefaultTheme } from 'vitepress';

/** Reads the contents page, so that GitHub and the site list the same pages. */
export function readSidebar(): DefaultTheme.SidebarItem[] {
  const contents = readFileSync(new URL('../README.md', import.meta.url), 'utf8');
  const [, ...sections] = contents.split(/^## /m);
  return sections.map(section => ({
    text: section.slice(0, section.indexOf('\n')),
    collapsed: false,
    items: [...section.matchAll(/^- \[(.+)\]\((.+)\.md\)/gm)].map(([, text, page]) => ({ text, link: `/${page}` })),
  }));
}

import { defineConfig } from 'vitepress';
import { copyLinkedFiles, repositoryLinks } from './links.js';
import { githubSlug, literalCode, mermaidBlocks } from './markdown.js';
import { readSidebar } from './sidebar.js';

/** Three connected instances. */
const ICON =
  '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32" fill="#3451b2" stroke="#3451b2" stroke-width="2">' +
  '<path d="M16 7 6 25h20z" fill="none"/><circle cx="16" cy="7" r="4"/><circle cx="6" cy="25" r="4"/><circle cx="26" cy="25" r="4"/></svg>';

export default defineConfig({
  title: 'nestjs-gwyh',
  description: 'An in-memory cache and a microservice transport for NestJS, with no Redis or broker to run.',
  // GitHub Pages serves a project below its name.
  base: process.env.SITE_BASE ?? '/',
  head: [['link', { rel: 'icon', type: 'image/svg+xml', href: `data:image/svg+xml,${encodeURIComponent(ICON)}` }]],
  outDir: '../dist/site',
  markdown: {
    anchor: { slugify: githubSlug },
    // On GitHub, text in braces is only text.
    attrs: { disable: true },
    config: md => md.use(repositoryLinks).use(literalCode).use(mermaidBlocks),
  },
  // The tables of options need the room of the outline.
  transformPageData({ relativePath, frontmatter }) {
    if (relativePath === 'reference/options.md') Object.assign(frontmatter, { aside: false, pageClass: 'wide-tables' });
  },
  buildEnd: ({ outDir }) => copyLinkedFiles(outDir),
  // The search index and Mermaid are large, and load only when they are needed.
  vite: { build: { chunkSizeWarningLimit: 2_000 } },
  themeConfig: {
    nav: [
      { text: 'Getting started', link: '/getting-started' },
      { text: 'How it works', link: '/how-it-works' },
      { text: 'API', link: '/reference/api/README' },
    ],
    sidebar: readSidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: {
          searchOptions: {
            combineWith: 'AND',
            // This function is sent to the browser as text, so it cannot use anything outside itself.
            boostDocument: (id: string) => (/\/(internals\/|contributing)/.test(id) ? 0.3 : 1),
          },
        },
      },
    },
  },
});

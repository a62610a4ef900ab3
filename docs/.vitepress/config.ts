import { defineConfig } from 'vitepress';
import { copyLinkedFiles, repositoryLinks } from './links.js';
import { githubSlug, literalCode, mermaidBlocks } from './markdown.js';
import { readSidebar } from './sidebar.js';

export default defineConfig({
  title: 'nestjs-gwyh',
  description: 'An in-memory cache and a microservice transport for NestJS, with no Redis or broker to run.',
  // GitHub Pages serves a project below its name.
  base: process.env.SITE_BASE ?? '/',
  outDir: '../dist/site',
  markdown: {
    anchor: { slugify: githubSlug },
    // On GitHub, text in braces is only text.
    attrs: { disable: true },
    config: md => md.use(repositoryLinks).use(literalCode).use(mermaidBlocks),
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
            boostDocument: (id: string) => (/\/(internals\/|contributing|older-releases)/.test(id) ? 0.3 : 1),
          },
        },
      },
    },
  },
});

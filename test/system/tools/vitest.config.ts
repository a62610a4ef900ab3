import { defineConfig } from 'vitest/config';

// These tests need Linux and further programs, so their names keep them out of `npm test`.
export default defineConfig({
  cacheDir: '../../../node_modules/.vite',
  test: {
    root: import.meta.dirname,
    include: ['*.check.ts'],
    tags: [{ name: 'release' }],
    globalSetup: 'install-package.ts',
    maxWorkers: 1,
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 40_000, interval: 100 } },
  },
});

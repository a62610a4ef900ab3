import { defineConfig } from 'vitest/config';

// For run.sh, which provides the programs and the namespaces.
export default defineConfig({
  test: { root: import.meta.dirname, include: ['*.spec.ts'], testTimeout: 240_000 },
  cacheDir: '../../../node_modules/.vite',
});

import { defineConfig, mergeConfig } from 'vitest/config';
import base from '../../vitest.config.js';

// The checks start a hundred applications, so their names keep them out of `npm run test:long`.
export default defineConfig(environment =>
  mergeConfig(base(environment), { test: { include: ['test/system/conformance/*.check.ts'] } }),
);

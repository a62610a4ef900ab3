import { defineConfig } from 'vitest/config';
import base from '../../vitest.config.js';

/** Together, these use every file of lib/nest/internals. */
const TESTS = [
  'test/unit/cache/{cache.decorators,handlers}.test.ts',
  'test/unit/nest/module/{gwyh.module,missed-hooks,shutdown,startup}.test.ts',
  'test/unit/nest/options/standalone.test.ts',
  'test/unit/nest/server/{gwyh.server,handler-selection,warnings}.test.ts',
  'test/unit/nest/server/{errors,requests}/!(*.long).test.ts',
  'test/system/conformance/{bootstrap.check,pipeline.test}.ts',
];

/** Most of this code runs too briefly to repay V8's optimizing compiler and helper threads. */
const SHORT_RUN = ['--no-opt', '--single-threaded-gc'];

export default defineConfig(environment => {
  // This mode loads the compiled library.
  const config = base({ ...environment, mode: 'quick' });
  // With one worker, Nest and the library are loaded once.
  return { ...config, test: { ...config.test, include: TESTS, maxWorkers: 1, execArgv: SHORT_RUN } };
});

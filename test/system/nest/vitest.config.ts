import { COMPILED_LIBRARY, configOf } from '../../vitest.config.js';

/** Together, these use every file of lib/nest/internals. */
const TESTS = [
  'test/unit/cache/{cache.decorators,options-dependencies,own-values}.test.ts',
  'test/slow/cache/handlers.test.ts',
  'test/unit/nest/module/{gwyh.module,hook-order,missed-hooks,shutdown,startup}.test.ts',
  'test/unit/nest/options/standalone.test.ts',
  'test/unit/nest/overrides.test.ts',
  'test/unit/nest/setup/setup-check.test.ts',
  'test/unit/nest/server/{gwyh.server,handler-selection,warnings}.test.ts',
  'test/unit/nest/server/{errors,requests}/*.test.ts',
  'test/integration/e2e/only-emits.test.ts',
  'test/system/conformance/{bootstrap,pipeline}.test.ts',
];

/** The cases that fail on some supported releases. `npm test` runs them. */
const LEFT_OUT = [
  // Nest 11.1.2 has no processing hooks.
  '"hasHooks":true',
  // On Nest 11 and 12.0.2, `useMocker()` mocks no injected property of a service that is not a singleton.
  'useMocker(), with a transient provider',
  'a unit test of a request-scoped service',
];
const testNamePattern = new RegExp(`^(?!.*(${LEFT_OUT.map(title => RegExp.escape(title)).join('|')}))`);

/** Most of this code runs too briefly to repay V8's optimizing compiler and helper threads. */
const SHORT_RUN = ['--no-opt', '--single-threaded-gc'];

// With one worker, Nest and the library are loaded once.
export default configOf([], {
  ...COMPILED_LIBRARY,
  include: TESTS,
  testNamePattern,
  maxWorkers: 1,
  execArgv: SHORT_RUN,
});

import { COMPILED_LIBRARY, configOf } from '../../vitest.config.js';

/** Their tests use sockets, files or processes. */
const FOLDERS = [
  'release/windows',
  'unit/runtime/config',
  'unit/runtime/network',
  'unit/runtime/messaging/pump',
  'unit/cli',
  'unit/dashboard',
  'smoke/diagnostics',
  'smoke/sockets',
  'integration/diagnostics',
  'integration/sockets',
  'integration/network',
];

/** It creates a junction, which Wine lacks. */
const exclude = ['**/config/application.test.ts'];

export default configOf(FOLDERS, { ...COMPILED_LIBRARY, exclude, maxWorkers: 1, silent: 'passed-only' });

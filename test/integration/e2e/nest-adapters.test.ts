import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { transpile } from '../../support/transpile.js';

const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url));

it('two Nest processes share gateway broadcasts and Apollo subscriptions, and then exit', () => {
  const program = pathOf('../../../dist/test/release/package/checks/adapters.js');
  transpile(pathOf('../../release/package/checks/adapters.ts'), program);
  const { status, stdout, stderr } = spawnSync(process.execPath, [program], { encoding: 'utf8' });
  expect({ status, output: stdout + stderr }).toEqual({ status: 0, output: 'OK\n' });
});

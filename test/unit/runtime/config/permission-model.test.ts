import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';

it('a start that the permission model denies names the flags that it needs', () => {
  const flag = process.allowedNodeEnvironmentFlags.has('--permission') ? '--permission' : '--experimental-permission';
  const args = [flag, '--allow-fs-read=*', 'dist/unbundled/lib/engine/base/sodium.cjs'];
  const { stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect(stderr).toMatch(/^Error: nestjs-gwyh cannot load .* needs --allow-addons/m);
});

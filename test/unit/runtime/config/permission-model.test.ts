import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';

function startWith(...flags) {
  const args = [...flags, 'dist/unbundled/lib/engine/base/sodium.cjs'];
  return spawnSync(process.execPath, args, { encoding: 'utf8' }).stderr;
}

it('a start that the permission model denies names the flags that it needs', () => {
  expect(startWith('--permission', '--allow-fs-read=*')).toMatch(
    /^Error: nestjs-gwyh cannot load .* needs --allow-addons/m,
  );
});

it('a start with --no-addons says that addons are disabled, and does not blame a bundler', () => {
  const [line] = startWith('--no-addons').match(/^Error: nestjs-gwyh cannot load .*/m);
  expect(line).toContain('addons is disabled');
  expect(line).not.toContain('bundle');
});

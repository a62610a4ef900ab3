import { spawnSync } from 'node:child_process';
import { appendFileSync, cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

const STUBS = `npm() { :; }
install_old_release() { :; }
check() { [[ "$1 $2" != "$BROKEN" ]]; }
`;

it.runIf(process.platform === 'linux')('the search keeps a failing batch, which fails until its fault is fixed', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'gwyh-search-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  cpSync(new URL('../../.ci', import.meta.url), join(cwd, '.ci'), { recursive: true });
  appendFileSync(join(cwd, '.ci/drawn.sh'), STUBS);
  writeFileSync(join(cwd, '.ci/found'), '# A comment\n');
  const search = (BROKEN, ...args) => spawnSync('.ci/search', args, { cwd, env: { ...process.env, BROKEN } }).status;

  expect([search('', '0', '500'), search('seeds 500', '0', '500'), search('', 'soon')]).toEqual([0, 1, 2]);
  expect(readFileSync(join(cwd, '.ci/found'), 'utf8')).toBe('# A comment\nseeds 500 509\n');
  expect([search('seeds 500', 'found'), search('', 'found')]).toEqual([1, 0]);
});

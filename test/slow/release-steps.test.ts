import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

const SCRIPT = `source "$(dirname "$0")/steps.sh"
inputs_of() { files shared "$1"; }
remember_passed_steps inputs_of
start first echo ran-first
step second test -z "\${BROKEN:-}"
finish first
conclude
`;
const COMMIT = 'git add . && git -c user.name=test -c user.email=test@example.com commit --message change';

it.runIf(process.platform === 'linux')('a step of the release check stays passed until its inputs change', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'gwyh-steps-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const file of ['.ci/steps.sh', '.gitignore']) cpSync(new URL(`../../${file}`, import.meta.url), join(cwd, file));
  writeFileSync(join(cwd, '.ci/release'), SCRIPT);
  const run = command => {
    const { status, stdout } = spawnSync('bash', ['-c', command], { cwd, encoding: 'utf8' });
    return [status, stdout.includes('ran-first'), stdout.trim().split('\n').at(-1)];
  };
  run(`git init && ${COMMIT}`);

  expect(run('BROKEN=1 bash .ci/release')).toEqual([1, true, 'Steps that have not passed yet: second']);
  expect(run('bash .ci/release')).toEqual([0, false, 'All steps have passed.']);
  expect(run('bash .ci/release first')).toEqual([0, true, 'All steps have passed.']);
  expect(run('touch edit && bash .ci/release')).toEqual([0, true, 'All steps have passed.']);

  const runAfter = (change, steps = '') => run(`${change} && ${COMMIT} && BROKEN=1 bash .ci/release ${steps}`);
  expect(runAfter('touch unrelated')).toEqual([0, false, 'All steps have passed.']);
  expect(runAfter('touch first')).toEqual([0, true, 'All steps have passed.']);
  expect(runAfter('echo edit > first')).toEqual([0, true, 'All steps have passed.']);
  expect(runAfter('touch shared', 'first')).toEqual([0, true, 'Steps that have not passed yet: second']);
  expect(runAfter('rm shared')).toEqual([0, false, 'All steps have passed.']);

  expect(run('BROKEN=1 bash .ci/release second')).toEqual([1, false, 'Steps that have not passed yet: second']);
});

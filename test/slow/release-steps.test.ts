import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

const SCRIPT = `source "$(dirname "$0")/steps.sh"
remember_passed_steps
start first echo ran-first
step second test -z "\${BROKEN:-}"
finish first
conclude
`;
const COMMIT = 'git add . && git -c user.name=test -c user.email=test@example.com commit --message change';

it.runIf(process.platform === 'linux')('the release check continues on a commit, and says what has not passed', () => {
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
  expect(run(`${COMMIT} && bash .ci/release second`)).toEqual([0, false, 'Steps that have not passed yet: first']);
});

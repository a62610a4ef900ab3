import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { measuredCommit } from '../commit.js';

const hasGit = spawnSync('git', ['--version']).status === 0;

it.runIf(hasGit)('names the measured commit, and marks it when code has changed', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'commit-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const git = (line: string) => execFileSync('git', line.split(' '), { cwd, encoding: 'utf8' }).trim();
  git('init -q');
  expect(measuredCommit(cwd)).toBe('unknown');
  git('-c user.name=test -c user.email=test@example.com commit --allow-empty --no-gpg-sign -m empty');
  const head = git('rev-parse --short HEAD');
  writeFileSync(join(cwd, 'README.md'), '');
  expect(measuredCommit(cwd)).toBe(head);
  writeFileSync(join(cwd, 'engine.ts'), '');
  expect(measuredCommit(cwd)).toBe(`${head}-dirty`);
});

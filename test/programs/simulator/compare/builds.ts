import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { UsageError } from '../../../support/processes/program.js';
import { RELEASE, RELEASE_COMMIT } from './releases.js';

/** Inside the checkout, so that every build finds its dependencies in node_modules. */
const BUILDS = resolve('dist/compare');

function git(args: string[], env = process.env): string {
  return execFileSync('git', args, { env, encoding: 'utf8', stdio: 'pipe' }).trim();
}

/** The folder for the build and figures of a release, a commit or the working tree. Equal sources share one. */
export function buildOf(commit: string | undefined): string {
  mkdirSync(BUILDS, { recursive: true });
  const tree = commit === undefined ? workingTree() : treeOf(commit === RELEASE ? RELEASE_COMMIT : commit);
  const folder = join(BUILDS, tree);
  if (existsSync(folder)) return folder;

  const partial = `${folder}.${process.pid}`;
  mkdirSync(partial);
  git(['archive', '--prefix=lib/', '-o', join(partial, 'lib.tar'), tree]);
  execFileSync('tar', ['-xf', 'lib.tar'], { cwd: partial });
  cpSync('tsconfig.json', join(partial, 'tsconfig.json'));
  const tsc = ['node_modules/@typescript/native/bin/tsc', '-p', join(partial, 'lib')];
  execFileSync(process.execPath, [...tsc, '--noCheck', '--declaration', 'false'], { stdio: 'inherit' });
  // Another comparison may have built the same sources meanwhile.
  if (!existsSync(folder)) renameSync(join(partial, 'dist'), folder);
  rmSync(partial, { recursive: true });
  return folder;
}

function treeOf(commit: string): string {
  try {
    return git(['rev-parse', '--verify', `${commit}:lib`]);
  } catch {
    throw new UsageError(`Cannot compare "${commit}". Name the last release or a commit of this clone.`);
  }
}

/** Uses an index of its own, so that nothing gets staged. */
function workingTree(): string {
  const env = { ...process.env, GIT_INDEX_FILE: join(BUILDS, `index.${process.pid}`) };
  try {
    git(['add', 'lib'], env);
    return git(['write-tree', '--prefix=lib/'], env);
  } finally {
    rmSync(env.GIT_INDEX_FILE, { force: true });
  }
}

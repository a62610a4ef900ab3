import { spawnSync } from 'node:child_process';

/** The checked-out commit, with `-dirty` if code differs from it; `unknown` outside a git checkout. */
export function measuredCommit(cwd = '.'): string {
  const git = (...args: string[]) => spawnSync('git', args, { cwd, encoding: 'utf8' });
  const head = git('rev-parse', '--short', 'HEAD');
  if (head.status !== 0) return 'unknown';
  // A report writes its pages and results while it runs, so those do not count as changes.
  const changes = git('status', '--porcelain', '--', '.', ':!docs', ':!README.md', ':!*.jsonl');
  return head.stdout.trim() + (changes.stdout === '' ? '' : '-dirty');
}

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { end, startProgram } from '../processes.js';

/** It ends with this process at the latest. */
const BUSY_LOOP = 'while kill -0 $PPID; do :; done';

function firstCore(): string {
  return /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))![1]!;
}

export function confineToOneCore(pids: readonly number[]): void {
  for (const pid of pids) execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', firstCore(), `${pid}`]);
}

/** Runs so many busy loops on that core until `wait` has ended. */
export async function whileCoreIsBusy<T>(length: number, wait: () => Promise<T>): Promise<T> {
  const loops = Array.from({ length }, () =>
    startProgram('taskset', ['--cpu-list', firstCore(), 'sh', '-c', BUSY_LOOP]),
  );
  const result = await wait();
  await Promise.all(loops.map(end));
  return result;
}

import { spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../../support/package-commands.mjs';

export const shell = script => run('sh', ['-ec', script], {});

/** Starts a program whose output goes to the log of that name. */
export function startLogged(name, [command, ...args], env = process.env) {
  const log = openSync(join(process.env.LOGS, `${name}.log`), 'a');
  const child = spawn(command, args, { env, stdio: ['ignore', log, log] });
  closeSync(log);
  return child;
}

export function startDaemon(command, flags) {
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  return startLogged(command, [command, ...args]);
}

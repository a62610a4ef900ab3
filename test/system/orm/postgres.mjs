import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { until } from './instances.mjs';

const NOBODY = 65_534;
const DEBIAN = '/usr/lib/postgresql';

const hasPrograms = folder => ['initdb', 'postgres', 'pg_isready'].every(name => existsSync(join(folder, name)));

function findPrograms() {
  const debian = existsSync(DEBIAN) ? readdirSync(DEBIAN).map(version => join(DEBIAN, version, 'bin')) : [];
  const found = [...process.env.PATH.split(delimiter), ...debian].find(hasPrograms);
  if (found === undefined)
    throw new Error('PostgreSQL is not installed. Put initdb, postgres and pg_isready on the PATH.');
  return found;
}

/** Starts a server that listens only on a Unix socket in the folder `host`. */
export async function startPostgres() {
  const bin = findPrograms();
  const host = mkdtempSync(join(tmpdir(), 'gwyh-postgres-'));
  // PostgreSQL refuses to run as root.
  const user = process.getuid() === 0 && { uid: NOBODY, gid: NOBODY };
  if (user) chownSync(host, NOBODY, NOBODY);
  const options = { cwd: host, env: { PATH: process.env.PATH }, ...user };
  execFileSync(join(bin, 'initdb'), ['--no-sync', '--auth=trust', '--username=postgres', '-E', 'UTF8', host], options);
  let server, exit;
  async function start() {
    server = spawn(join(bin, 'postgres'), ['-F', '-D', host, '-k', host, '-h', ''], { ...options, stdio: 'ignore' });
    exit = once(server, 'exit');
    await until(() => spawnSync(join(bin, 'pg_isready'), ['-h', host], options).status === 0);
  }
  process.once('exit', () => {
    server.kill('SIGQUIT');
    rmSync(host, { recursive: true, force: true, maxRetries: 5 });
  });
  await start();
  // SIGQUIT ends all of its processes without a checkpoint, so the next start recovers as from a crash.
  return { host, start, stop: () => server.kill('SIGQUIT') && exit };
}

import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { run, start } from '../../support/package-commands.mjs';
import { until } from './instances.mjs';

/** Starts a server with the table `account`. It listens only on a Unix socket. */
export async function startMySql(folder, { createConnection }) {
  if (spawnSync('mysqld', ['--version']).error) throw new Error('MySQL is not installed. Put mysqld on the PATH.');
  const socketPath = join(folder, 'socket');
  const options = ['--no-defaults', `--user=${userInfo().username}`, `--datadir=${join(folder, 'data')}`];
  await run('mysqld', [...options, '--initialize-insecure'], { cwd: folder });
  const network = ['--skip-networking', '--mysqlx=OFF', `--socket=${socketPath}`];
  const server = start('mysqld', [...options, ...network, '--log-error=log'], { cwd: folder });
  const exit = once(server, 'exit');
  let client;
  await until(async () => (client = await createConnection({ socketPath, user: 'root' }).catch(() => undefined)));
  await client.query('CREATE DATABASE test');
  await client.query('CREATE TABLE test.account (id integer PRIMARY KEY, balance integer NOT NULL)');
  await client.end();
  return { socketPath, stop: () => server.kill('SIGKILL') && exit };
}

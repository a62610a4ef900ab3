import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { start } from '../../support/package-commands.mjs';
import { freeTcpPort } from '../../support/processes/free-ports.ts';
import { until } from './instances.mjs';

/** Starts a server on loopback with the book of schema.sql. It is a replica set, because transactions need one. */
export async function startMongoDb(folder, { Decimal128, MongoClient }) {
  if (spawnSync('mongod', ['--version']).error) throw new Error('MongoDB is not installed. Put mongod on the PATH.');
  const port = await freeTcpPort();
  const network = ['--bind_ip=127.0.0.1', `--port=${port}`, '--nounixsocket'];
  const server = start('mongod', [...network, '--replSet=test', '--dbpath=.', '--logpath=log'], { cwd: folder });
  const exit = once(server, 'exit');
  const url = `mongodb://127.0.0.1:${port}/test?directConnection=true`;
  const client = await MongoClient.connect(url);
  const admin = client.db('admin');
  await admin.command({ replSetInitiate: { _id: 'test', members: [{ _id: 0, host: `127.0.0.1:${port}` }] } });
  await until(async () => (await admin.command({ hello: 1 })).isWritablePrimary);
  const books = client.db().collection('books');
  await books.insertOne({
    isbn: '978',
    title: 'Emma',
    price: new Decimal128('12.34'),
    published: new Date(),
    author: { name: 'Austen', password: 'secret' },
    genres: [],
  });
  await client.close();
  return { url, stop: () => server.kill('SIGKILL') && exit };
}

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';
import { eventually } from '../cluster.mjs';
import { CURRENT, packageDirectory, RELEASE } from '../installations.mjs';

/** A socket.io session moves between versions in both directions, by fetch and by handover. */
export async function recovery({ options }) {
  const servers = [];
  let client;
  try {
    for (const version of [CURRENT, CURRENT, RELEASE]) servers.push(await startServer(version, options, servers));
    const [first, last, old] = servers;
    for (const { io } of servers)
      await eventually(async () => assert.equal(await io.sockets.adapter.serverCount(), servers.length));
    const settle = () => Promise.all(servers.map(({ io }) => io.fetchSockets()));
    await settle();
    client = connect(first.url, { transports: ['websocket'], reconnection: false, forceNew: true });
    const [sent, received] = [[], []];
    client.on('news', id => received.push(id));
    await once(client, 'welcome');

    let current = first;
    async function moveTo(next, closes) {
      client.io.engine.close();
      await eventually(() => assert.equal(current.io.sockets.sockets.size, 0));
      current.io.local.emit('news', sent.push(sent.length) - 1);
      if (closes) await servers.splice(servers.indexOf(current), 1)[0].close();
      for (const { io } of servers) {
        io.to('room').emit('news', sent.push(sent.length) - 1);
        io.except('room').emit('news', -1);
      }
      await settle();
      client.io.uri = next.url;
      await once(client.connect(), 'connect');
      assert.ok(client.recovered, `Not recovered from ${current.version} to ${next.version}, handover: ${closes}`);
      assert.deepEqual(
        received.toSorted((a, b) => a - b),
        sent,
      );
      current = next;
      await settle();
    }
    for (const next of [old, last, old, first]) await moveTo(next, false);
    for (const next of [old, last]) await moveTo(next, true);
    return `${sent.length} replayed events`;
  } finally {
    client?.close();
    await Promise.all(servers.map(server => server.close()));
  }
}

async function startServer(version, { keys }, others) {
  const load = path => import(join(packageDirectory(version), 'dist/lib', path, 'index.js'));
  const [{ GwyhNode }, { createAdapter }] = await Promise.all([load('runtime'), load('adapters/socket.io')]);
  const logger = { log() {}, warn() {}, error: console.error };
  const node = new GwyhNode({ keys, logger, bind: '127.0.0.1:0', peers: others.map(({ peer }) => peer) });
  const http = createServer().listen(0, '127.0.0.1');
  const io = new Server(http, { adapter: createAdapter(node, { key: 'socket.io' }), connectionStateRecovery: {} });
  io.on('connection', socket => {
    if (socket.recovered) return;
    socket.join('room');
    socket.emit('welcome');
  });
  await Promise.all([once(http, 'listening'), others.length > 0 ? node.ready() : node.start()]);
  const [peer, url] = [`127.0.0.1:${node.address.port}`, `http://127.0.0.1:${http.address().port}`];
  return { version, io, peer, url, close: () => io.close().then(() => node.close()) };
}

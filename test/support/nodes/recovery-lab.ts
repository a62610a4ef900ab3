import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { Server } from 'socket.io';
import { createAdapter } from '../../../lib/adapters/socket.io/index.js';
import { NodeCluster } from './node-cluster.js';
import { labNode } from './request-lab.js';

const welcome = socket => {
  if (socket.recovered) return;
  socket.data = { since: new Date(5) };
  socket.join('room');
  socket.emit('welcome');
};

/** The client's side of the socket.io protocol, on a connection without a socket. */
export class Client {
  readonly news = [];
  recovered = false;
  isConnected = false;
  /** While false, the server's packets are lost. */
  hears = true;
  sid: string;
  auth: { pid?: string; offset?: string } = {};
  private connection;

  constructor(private readonly namespace = '/') {}

  get isOpen() {
    return this.connection.readyState === 'open';
  }

  connect({ io }) {
    const connection = Object.assign(new EventEmitter(), {
      protocol: 4,
      readyState: 'open',
      transport: { writable: true },
      request: { headers: {}, connection: {} },
      write: text => this.connection === connection && this.hears && this.receive(text),
      close() {
        if (connection.readyState === 'closed') return;
        connection.readyState = 'closed';
        connection.emit('close', 'transport close');
      },
    });
    Object.assign(this, { connection, hears: true, isConnected: false });
    connection.on('close', () => this.connection === connection && (this.isConnected = false));
    io.engine.connections.push(connection);
    io.onconnection(connection);
    connection.emit('data', `0${this.namespace},${JSON.stringify(this.auth)}`);
  }

  disconnect() {
    this.connection.close();
  }

  private receive(text: string) {
    // Disconnected by the server, or refused by a middleware.
    if (text[0] === '1' || text[0] === '4') return queueMicrotask(this.connection.close);
    const data = JSON.parse(text.replace(/^\d(\/[^,]*,)?/, ''));
    if (text[0] === '2') {
      this.auth.offset = data.at(-1);
      if (data[0] === 'news') this.news.push(data[1]);
    } else {
      Object.assign(this, { isConnected: true, sid: data.sid, recovered: !!data.pid && data.pid === this.auth.pid });
      this.auth.pid = data.pid;
    }
  }
}

/** socket.io servers with connection state recovery. New clients join `room`, and get a first offset. */
export async function startRecoveryLab(
  size: number,
  { seed = 1, adapter = {}, recovery = {}, node = {}, server = {} } = {},
) {
  const cluster = new NodeCluster(seed);
  const { network } = cluster;
  async function addServer(connectionStateRecovery: object | false = recovery) {
    const host = labNode(cluster, { serves: false, ...node });
    const added = serveOn(host, connectionStateRecovery);
    await host.node.start();
    return added;
  }
  /** Starts a new server with recovery on the node of another. */
  async function replaceServer(old) {
    await old.io.close();
    return serveOn(old, recovery);
  }
  function serveOn(host, connectionStateRecovery) {
    const io = new Server({ ...server, adapter: createAdapter(host.node, adapter), connectionStateRecovery });
    io.engine = { connections: [], close: () => io.engine.connections.forEach(each => each.close()) };
    io.on('connection', welcome);
    io.of(/^\/tenant-/).on('connection', welcome);
    return { ...host, io, close: () => io.close().then(() => host.node.close()) };
  }
  async function connect(client: Client, to) {
    client.connect(to);
    assert.ok(await network.runUntil(() => client.isConnected, 10_000), 'The client did not connect.');
    return client;
  }
  const servers = [];
  while (servers.length < size) servers.push(await addServer());
  await cluster.converge();
  return { cluster, network, servers, addServer, replaceServer, serveOn, connect };
}

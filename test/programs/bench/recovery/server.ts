/** One socket.io server with connection state recovery. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Server } from 'socket.io';
import { createAdapter } from '../../../../lib/adapters/socket.io/index.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { pause, serveQuestions, until } from '../processes.js';

/** Without peers, the server uses the built-in adapter. */
const { peers } = JSON.parse(process.argv[2]!) as { peers?: string[] };
const logger = { log() {}, warn: console.error, error: console.error };
const node = peers && new GwyhNode({ bind: '127.0.0.1:0', peers, keys: [`hex:${'5c'.repeat(32)}`], logger });
const http = createServer().listen({ port: 0, host: '127.0.0.1', backlog: 4_096 });
const io = new Server(http, { connectionStateRecovery: {}, ...(node && { adapter: createAdapter(node) }) });
io.on('connection', socket => {
  if (socket.recovered) return;
  void socket.join('news');
  socket.emit('welcome');
});
await Promise.all([once(http, 'listening'), peers?.length ? node!.ready() : node?.start()]);

serveQuestions<{ events: number }>(
  { url: `http://127.0.0.1:${(http.address() as AddressInfo).port}`, peer: `127.0.0.1:${node?.address.port}` },
  async ({ events }) => {
    await until(() => io.sockets.sockets.size === 0, 60_000, 'the clients to disconnect');
    for (let n = 0; n < events; n++) {
      io.to(`user:${n % 100}`).emit('news', n);
      // Waits for the other server.
      if (n % 500 === 0) await io.fetchSockets();
    }
    await pause(1_000);
  },
);

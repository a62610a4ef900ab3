// A socket.io server with one client in a room, for instance.mjs.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createAdapter } from 'nestjs-gwyh/socket.io';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';

const ROOM = 'lobby';

export async function startGateway(node) {
  const http = createServer().listen(0, '127.0.0.1');
  await once(http, 'listening');
  const io = new Server(http, { adapter: createAdapter(node, { key: 'socket.io' }), connectionStateRecovery: {} });
  io.on('connection', socket => {
    socket.data.member = node.id;
    socket.join(ROOM);
  });
  io.on('who', acknowledge => acknowledge(node.id));

  const url = `http://127.0.0.1:${http.address().port}`;
  const client = connect(url, { transports: ['websocket'] });
  client.on('chat', data => process.send({ event: { id: data.id, data } }));
  client.on('who', acknowledge => acknowledge(node.id));
  await once(client, 'connect');

  return {
    url,
    chat: data => io.to(ROOM).emit('chat', data),

    /** The member ids that each of socket.io's three kinds of request returns. */
    askAll: async () => ({
      sockets: (await io.in(ROOM).fetchSockets()).map(({ data }) => data.member),
      clients: await io.to(ROOM).timeout(10_000).emitWithAck('who'),
      servers: [node.id, ...(await io.serverSideEmitWithAck('who'))],
    }),

    async close() {
      client.close();
      await io.close();
    },
  };
}

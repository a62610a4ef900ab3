import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { Injectable, Module, Scope, UseFilters } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { SubscribeMessage, WebSocketGateway } from '@nestjs/websockets';
import { io as connectClient } from 'socket.io-client';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createEmitter, GwyhIoAdapter } from '../../../lib/adapters/socket.io/index.js';
import { GwyhModule, GwyhNode } from '../../../lib/index.js';

async function startApp(
  hook,
  { peers = [], scope = Scope.DEFAULT, app: appOptions = {}, adapter = {}, path = '/socket.io' } = {},
) {
  const [warnings, caught] = [[], []];
  @WebSocketGateway({ path })
  @Injectable({ scope })
  class Gateway {
    @UseFilters({ catch: error => void caught.push(error.message) })
    handleDisconnect(socket) {
      return hook(socket);
    }

    @SubscribeMessage('count')
    async count(socket) {
      socket.emit('counting');
      await delay(300);
      return (await socket.nsp.fetchSockets()).length;
    }
  }
  const logger = { log() {}, warn: line => warnings.push(line), error: line => warnings.push(line) };
  @Module({ imports: [GwyhModule.forRoot({ bind: '127.0.0.1:0', peers, logger })], providers: [Gateway] })
  class AppModule {}
  const app = await NestFactory.create(AppModule, { logger: false, ...appOptions });
  app.useWebSocketAdapter(new GwyhIoAdapter(app, adapter));
  await app.listen(0, '127.0.0.1');
  onTestFinished(() => app.close());
  const node = app.get(GwyhNode);
  if (peers.length > 0) await node.ready();
  const client = connectClient(await app.getUrl(), { transports: ['websocket'], reconnection: false, path });
  onTestFinished(() => void client.disconnect());
  await once(client, 'connect');
  return { app, node, client, warnings, caught };
}

it.each([
  ['a gateway', {}],
  ['a request-scoped gateway', { scope: Scope.REQUEST }],
  ['a gateway with forceCloseConnections', { app: { forceCloseConnections: true } }],
])('handleDisconnect() of %s can fetch sockets and emit during app.close()', async (_title, options) => {
  const staying = await startApp(() => undefined);
  const leaving = await startApp(
    async ({ nsp }) => {
      await delay(150);
      nsp.emit('offline', (await nsp.fetchSockets()).length);
    },
    { ...options, peers: [`127.0.0.1:${staying.node.address.port}`] },
  );
  const notices = [];
  staying.client.on('offline', count => notices.push(count));
  await leaving.app.close();
  expect(leaving.caught).toEqual([]);
  await vi.waitFor(() => expect(notices).toEqual([1]), 10_000);
});

it.each([false, true])('gracefulShutdown lets a handler ask the cluster and reply (forced: %s)', async isForced => {
  const staying = await startApp(() => undefined);
  const { app, client } = await startApp(() => undefined, {
    peers: [`127.0.0.1:${staying.node.address.port}`],
    app: { forceCloseConnections: isForced },
    adapter: { gracefulShutdown: true },
  });
  const reply = client.emitWithAck('count');
  await once(client, 'counting');
  expect((await Promise.all([reply, app.close()]))[0]).toBe(2);
});

it('app.close() warns of a handleDisconnect() that does not end, and continues', async () => {
  const { app, warnings } = await startApp(() => new Promise(() => {}), { adapter: { requestsTimeout: 50 } });
  await app.close();
  expect(warnings).toContainEqual(expect.stringMatching(/handleDisconnect\(\).* after 50 ms/));
});

it('the filters of handleDisconnect() still run', async () => {
  const { app, caught } = await startApp(() => Promise.reject(new Error('no database')));
  await app.close();
  expect(caught).toEqual(['no database']);
});

it('an emitter reaches a gateway with a path', async () => {
  const { node, client } = await startApp(() => undefined, { path: '/live' });
  const news = once(client, 'news');
  createEmitter(node, { key: node.instance.service }).emit('news', 'default path');
  createEmitter(node, { key: node.instance.service, path: '/live' }).emit('news', 'live');
  expect(await news).toEqual(['live']);
});

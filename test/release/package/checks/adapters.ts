// Runs an application with gateways and GraphQL subscriptions in two processes, and connects a client to each.
import 'reflect-metadata';
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { ApolloDriver, type ApolloDriverConfig } from '@nestjs/apollo';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Args, Field, GraphQLModule, Mutation, ObjectType, Query, Resolver, Subscription } from '@nestjs/graphql';
import { SubscribeMessage, WebSocketGateway, WebSocketServer } from '@nestjs/websockets';
import { createClient } from 'graphql-ws';
import { GwyhModule, GwyhNode } from 'nestjs-gwyh';
import { GwyhPubSub } from 'nestjs-gwyh/graphql';
import { GwyhIoAdapter } from 'nestjs-gwyh/socket.io';
import type { Namespace } from 'socket.io';
import { io, type Socket } from 'socket.io-client';
import { WebSocket } from 'ws';

const POSTED_AT = new Date('2030-01-02T03:04:05.000Z');

@ObjectType()
class Comment {
  @Field(() => String) text!: string;
  @Field(() => Date) postedAt!: Date;
}

@Resolver()
class Comments {
  private subscribers = 0;

  constructor(private readonly pubSub: GwyhPubSub) {}

  @Query(() => Number)
  subscriberCount(): number {
    return this.subscribers;
  }

  @Mutation(() => Boolean)
  async addComment(@Args('text') text: string): Promise<boolean> {
    await this.pubSub.publish('commentAdded', { commentAdded: { text, postedAt: POSTED_AT } });
    return true;
  }

  @Subscription(() => Comment)
  commentAdded(): AsyncIterable<unknown> {
    this.subscribers++;
    return this.pubSub.asyncIterableIterator('commentAdded');
  }
}

class Chat {
  @WebSocketServer() server!: Namespace;

  @SubscribeMessage('say')
  async say(_socket: unknown, text: string): Promise<number> {
    this.server.emit('said', text);
    return (await this.server.fetchSockets()).length;
  }
}

@WebSocketGateway({ namespace: 'chat' })
class PublicChat extends Chat {}

@WebSocketGateway({ namespace: 'chat', path: '/staff' })
class StaffChat extends Chat {}

@Module({
  imports: [
    GwyhModule.forRoot({ bind: '127.0.0.1:0', peers: process.argv.slice(3) }),
    GraphQLModule.forRoot<ApolloDriverConfig>({
      driver: ApolloDriver,
      autoSchemaFile: true,
      subscriptions: { 'graphql-ws': true },
    }),
  ],
  providers: [
    { provide: GwyhPubSub, inject: [GwyhNode], useFactory: (node: GwyhNode) => new GwyhPubSub(node) },
    Comments,
    PublicChat,
    StaffChat,
  ],
})
class AppModule {}

interface Instance {
  readonly url: string;
  readonly peer: string;
}

async function serve(): Promise<void> {
  const app = await NestFactory.create(AppModule, { logger: ['error', 'warn'] });
  app.useWebSocketAdapter(new GwyhIoAdapter(app));
  await app.listen(0, '127.0.0.1');
  process.once('disconnect', () => void app.close());
  process.send!({ url: await app.getUrl(), peer: `127.0.0.1:${app.get(GwyhNode).address.port}` } satisfies Instance);
}

async function query({ url }: Instance, text: string): Promise<Record<string, unknown>> {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${url}/graphql`, { method: 'POST', headers, body: JSON.stringify({ query: text }) });
  return ((await response.json()) as { data: Record<string, unknown> }).data;
}

async function checkGateways(a: Instance, b: Instance): Promise<void> {
  const heard: string[] = [];
  async function connect(name: string, { url }: Instance, path?: string): Promise<Socket> {
    const socket = io(`${url}/chat`, { path, transports: ['websocket'], forceNew: true });
    socket.on('said', (text: string) => heard.push(`${name}: ${text}`));
    await new Promise<void>(resolve => socket.once('connect', resolve));
    return socket;
  }
  const sockets = await Promise.all([connect('a', a), connect('b', b), connect('staff', a, '/staff')]);
  assert.equal(await sockets[1].emitWithAck('say', 'hello'), 2);
  assert.equal(await sockets[2].emitWithAck('say', 'secret'), 1);
  while (heard.length < 3) await delay(10);
  assert.deepEqual(heard.sort(), ['a: hello', 'b: hello', 'staff: secret']);
  for (const socket of sockets) socket.disconnect();
}

async function checkSubscriptions(a: Instance, b: Instance): Promise<void> {
  const clients = [a, b].map(({ url }) =>
    createClient({ url: `${url.replace('http', 'ws')}/graphql`, webSocketImpl: WebSocket }),
  );
  const events = clients.map(client =>
    client.iterate({ query: 'subscription { commentAdded { text postedAt } }' }).next(),
  );
  for (const each of [a, b]) while ((await query(each, '{ subscriberCount }')).subscriberCount === 0) await delay(10);
  await query(a, 'mutation { addComment(text: "first") }');
  const expected = { data: { commentAdded: { text: 'first', postedAt: POSTED_AT.toISOString() } } };
  for (const event of events) assert.deepEqual((await event).value, expected);
  for (const client of clients) await client.dispose();
}

async function check(): Promise<void> {
  setTimeout(() => assert.fail('The check did not end within 90 s.'), 90_000).unref();
  const children: ReturnType<typeof fork>[] = [];
  async function start(...peers: string[]): Promise<Instance> {
    const child = fork(process.argv[1]!, ['serve', ...peers]);
    children.push(child.on('exit', code => assert.equal(code, 0)));
    return (await once(child, 'message'))[0] as Instance;
  }
  const a = await start();
  const b = await start(a.peer);
  await checkGateways(a, b);
  await checkSubscriptions(a, b);
  // Each must shut down and exit by itself.
  for (const child of children) child.disconnect();
  await Promise.all(children.map(child => once(child, 'exit')));
  console.log('OK');
}

void (process.argv[2] === 'serve' ? serve() : check());

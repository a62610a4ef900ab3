// Resets connections from inside every kind of callback, with AsyncLocalStorage in use. Each callback must run to its end
// in its own context, and its promise callbacks must run before any other I/O.
import 'reflect-metadata';
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { GwyhClientProxy, GwyhModule, GwyhNode } from 'nestjs-gwyh';
import { openConnections, openSignal } from './connections.mjs';

const ROUNDS = 2;
const BYTES = new Uint8Array(1);
const offload = process.argv[2] === 'offloaded';
const storage = new AsyncLocalStorage();
const faults = new Set();

/** The kind of callback under test, what it does, and the function that ends the wait for it. */
let expected;
/** The kind of callback whose promise callbacks have not run yet. */
let unfinished;
const signal = await openSignal(() => unfinished && faults.add(`${unfinished}: overtaken by I/O`));

const callback = kind => () => {
  if (expected?.kind !== kind) return BYTES;
  const { reset, resolve } = expected;
  expected = undefined;
  let isRunning = true;
  const checkEnded = () => isRunning && faults.add(`${kind}: interrupted`);
  unfinished = kind;
  process.nextTick(checkEnded);
  queueMicrotask(() => {
    checkEnded();
    unfinished = undefined;
    resolve();
  });
  storage.run(kind, () => {
    reset();
    if (storage.getStore() !== kind) faults.add(`${kind}: lost its context`);
  });
  isRunning = false;
  return BYTES;
};

function fail() {
  throw new Error('Expected');
}

class Handlers {}
for (const [kind, decorate] of [
  ['@EventPattern', EventPattern('event')],
  ['queue group', EventPattern('job', { queue: 'workers' })],
  ['@MessagePattern', MessagePattern('message')],
]) {
  Handlers.prototype[kind] = callback(kind);
  decorate(Handlers.prototype, kind, Object.getOwnPropertyDescriptor(Handlers.prototype, kind));
}
Controller()(Handlers);

const log = callback('logger');
const options = { bind: '127.0.0.1:0', offload, logger: { log, warn: log, error: log } };

async function startApplication(peers, controllers) {
  class AppModule {}
  Module({ controllers, imports: [GwyhModule.forRoot({ ...options, peers, requests: true, handlers: 'all' })] })(
    AppModule,
  );
  return NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
}

const server = (await startApplication([], [Handlers])).get(GwyhNode);
const peers = [`127.0.0.1:${server.address.port}`];
const application = await startApplication(peers, []);
const [node, client] = [application.get(GwyhNode), application.get(GwyhClientProxy)];
await node.ready();
assert.deepEqual([server.metrics().socketOffload, node.metrics().socketOffload], [+offload, +offload]);

server.onBroadcast(callback('broadcast listener'));
server.channel('news').onBroadcast(callback('channel listener'));
server.channel('faulty').onBroadcast(fail);
server.serve('echo', callback('request handler'));
server.serve('faulty', fail);
server.on('tags', callback('tags listener'));
server.on('up', callback('up listener'));
server.on('left', callback('left listener'));

const observer = { next: callback('next'), complete: callback('complete'), error: callback('error') };
const guests = [];

function join() {
  const guest = new GwyhNode({ ...options, peers });
  guests.push(guest);
  guest.on('ready', callback('ready listener'));
  return guest.ready();
}

/** What causes each kind of callback. */
const TRIGGERS = {
  'broadcast listener': () => node.broadcast(BYTES),
  'channel listener': () => node.channel('news').broadcast(BYTES),
  logger: () => node.channel('faulty').broadcast(BYTES),
  'request handler': () => node.request('echo', BYTES),
  reply: () => node.request('echo', BYTES).then(callback('reply')),
  next: () => node.requestStream('echo', BYTES, observer),
  complete: () => node.requestStream('echo', BYTES, observer),
  error: () => node.requestStream('faulty', BYTES, observer),
  '@EventPattern': () => client.emit('event', {}),
  'queue group': () => client.emit('job', {}),
  '@MessagePattern': () => client.send('message', {}).subscribe(),
  'send() subscriber': () => client.send('message', {}).subscribe(callback('send() subscriber')),
  'tags listener': round => node.setTags({ round: String(round) }),
  'up listener': join,
  'ready listener': join,
  'left listener': () => guests.pop().close(),
};

for (const [kind, trigger] of Object.entries(TRIGGERS)) {
  console.log(kind);
  for (let round = 0; round < ROUNDS; round++) {
    const reset = await openConnections();
    // Only a quiet node calls back straight from its socket.
    await sleep(25);
    const called = new Promise(resolve => (expected = { kind, reset, resolve }));
    const triggered = trigger(round);
    signal();
    await Promise.all([called, triggered]);
  }
}
assert.deepEqual([...faults], []);
process.exit(0);

// Two Nest applications on loopback. Prints only "closed" if all is well.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { GwyhClientProxy, GwyhModule, GwyhNode } from 'nestjs-gwyh';
import { GwyhCache, GwyhCacheModule } from 'nestjs-gwyh/cache';
import { lastValueFrom } from 'rxjs';

const BURST = 50;

const keys = [`hex:${randomBytes(32).toString('hex')}`];
const storage = new AsyncLocalStorage();

async function startApplication(name, peers) {
  const events = [];
  const stores = new Set();
  class Handlers {
    record(event) {
      events.push(event);
      stores.add(storage.getStore());
      storage.enterWith('handler');
    }

    echo(data) {
      return data;
    }
  }
  const decorators = { record: EventPattern(`${name}.record`), echo: MessagePattern(`${name}.echo`) };
  for (const [method, decorate] of Object.entries(decorators))
    decorate(Handlers.prototype, method, Object.getOwnPropertyDescriptor(Handlers.prototype, method));
  Controller()(Handlers);
  class AppModule {}
  const imports = [
    GwyhModule.forRoot({ bind: '127.0.0.1:0', peers, keys, service: name, requests: true }),
    GwyhCacheModule.forRoot(),
  ];
  Module({ imports, controllers: [Handlers] })(AppModule);
  const app = await NestFactory.createApplicationContext(AppModule, { logger: ['warn', 'error'] });
  return { app, events, stores, node: app.get(GwyhNode), client: app.get(GwyhClientProxy), cache: app.get(GwyhCache) };
}

const a = await startApplication('a', []);
const b = await storage.run('start', () => startApplication('b', [`127.0.0.1:${a.node.address.port}`]));
await Promise.all([a.node.ready(), b.node.ready()]);

const large = randomBytes(250_000).toString('hex');
assert.equal(await lastValueFrom(a.client.send('b.echo', large)), large);

const events = Array.from({ length: 2_000 }, (_, index) => randomBytes(index + 1).toString('hex'));
// Larger bursts would draw the warning of backpressure.
for (let sent = 0; sent < events.length; sent += BURST) {
  const burst = events.slice(sent, sent + BURST);
  await storage.run('emitter', () => Promise.all(burst.map(event => lastValueFrom(a.client.emit('b.record', event)))));
  while (b.events.length < sent + BURST) await delay(10);
}
assert.deepEqual(new Set(b.events), new Set(events));
assert.deepEqual([...b.stores], [undefined], 'A handler must start in an empty async context.');

await b.cache.wrap('price', () => 4);
assert.equal(await b.cache.wrap('price', () => 5), 4);
await a.cache.invalidate('price', { confirm: true });
assert.equal(await b.cache.wrap('price', () => 5), 5);

await b.app.close();
while (a.node.members().length > 0) await delay(10);
await a.app.close();
console.log('closed');

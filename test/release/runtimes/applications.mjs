// Pairs of Nest applications on loopback. Prints only "closed" if all is well.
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

async function startApplication(name, peers, cacheOptions = {}) {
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
    GwyhModule.forRoot({ bind: '127.0.0.1:0', peers, keys, service: name, requests: true, handlers: 'all' }),
    GwyhCacheModule.forRoot(cacheOptions),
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

const first = await startApplication('shop', [], { distribute: true });
const second = await startApplication('shop', [`127.0.0.1:${first.node.address.port}`], { distribute: true });
await Promise.all([first.node.ready(), second.node.ready()]);
// The replicas learn of each other's caches a moment after the join.
await delay(1_000);
const row = { sizes: new Map([['S', 1]]), image: new Uint8Array([1, 2, 3]) };
let loads = 0;
const load = () => {
  loads++;
  return row;
};
for (const { cache } of [first, second]) assert.deepEqual(await cache.wrap('row', load), row);
assert.equal(loads, 1, 'With "distribute", one replica must load for both.');
await second.app.close();
await first.app.close();
console.log('closed');

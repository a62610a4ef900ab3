// The store in a new application, which has cache-manager 8 and Keyv 6.
import assert from 'node:assert/strict';
import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { NestFactory } from '@nestjs/core';
import { Keyv } from 'keyv';
import { GwyhKeyvStore } from 'nestjs-gwyh/cache';
import { GwyhNode } from 'nestjs-gwyh/node';

const node = new GwyhNode({ bind: '127.0.0.1:0', peers: [], service: 'shop' });
await node.start();
const warnings = [];
const createStore = () => new GwyhKeyvStore(node, { logger: { warn: line => warnings.push(line) } });

const app = await NestFactory.createApplicationContext(CacheModule.register({ stores: [createStore()], ttl: 60_000 }), {
  logger: ['error'],
});
const cache = app.get(CACHE_MANAGER);
const price = { value: 5, currency: 'EUR' };
await cache.wrap('price', () => price);
assert.deepEqual(await cache.wrap('price', () => 'miss'), price);
assert.deepEqual(warnings, []);

const keyv = new Keyv({ store: createStore(), namespace: 'own' });
await keyv.set('user:1', price);
const entries = [];
for await (const entry of keyv.iterator()) entries.push(entry);
assert.deepEqual(entries, [['user:1', price]]);
await keyv.clear();
assert.deepEqual([await keyv.get('user:1'), await cache.get('price')], [undefined, price]);

await app.close();
await node.close();

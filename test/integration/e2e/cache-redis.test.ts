// Needs redis-server on the PATH.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { createKeyv } from '@keyv/redis';
import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { Test } from '@nestjs/testing';
import { expect, it, onTestFinished } from 'vitest';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { startRedis } from './fixtures/redis-server.js';

const KEYS = Array.from({ length: 60 }, (_, i) => `row:${i}`);
const logger = { log() {}, warn() {}, error() {} };

/** Returns the URL of a loopback proxy that delays each direction. */
async function startProxy(path, delayMs) {
  const sockets = [];
  function forward(from, to) {
    sockets.push(from);
    from.on('data', chunk => setTimeout(() => to.write(chunk), delayMs)).on('error', () => to.destroy());
  }
  const proxy = createServer({ noDelay: true }, client => {
    const server = connect(path);
    forward(client, server);
    forward(server, client);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => {
    proxy.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(proxy, 'listening');
  return `redis://127.0.0.1:${proxy.address().port}`;
}

/** A writer of another service that is 150 ms from Redis, and two readers that are 1 ms from it. */
async function startCaches(options) {
  const redis = await startRedis(onTestFinished);
  const nodes = [];
  const caches = [];
  for (const delayMs of [150, 1, 1]) {
    const peers = nodes.map(({ address }) => `127.0.0.1:${address.port}`);
    const node = new GwyhNode({ bind: '127.0.0.1:0', peers, logger, service: delayMs > 1 ? 'admin' : 'shop' });
    onTestFinished(() => node.close());
    await node.start();
    const shared = createKeyv(await startProxy(redis, delayMs), { namespace: 'shop' });
    const stores = [new GwyhKeyvStore(node, options), shared];
    const module = await Test.createTestingModule({
      imports: [CacheModule.register({ stores, ttl: 600_000 })],
    }).compile();
    onTestFinished(() => module.close());
    await shared.get('connected');
    nodes.push(node);
    caches.push(module.get(CACHE_MANAGER));
  }
  await Promise.all(nodes.map(node => node.ready()));
  return caches;
}

/** Changes every row while the readers read it. Returns the reads that are stale afterwards, and the local hits. */
async function changeHotKeys([writer, ...readers], write) {
  const rows = new Map(KEYS.map(key => [key, 'old']));
  const read = caches => Promise.all(caches.flatMap(cache => KEYS.map(key => cache.wrap(key, () => rows.get(key)))));
  await read([writer, ...readers]);
  await delay(200);
  const reading = new AbortController();
  // The writer does not read: its own fills would evict the others' stale copies.
  const loops = readers.map(async cache => {
    for (; !reading.signal.aborted; await delay(5)) await read([cache]);
  });
  for (const key of KEYS) rows.set(key, 'new');
  await write(writer);
  await delay(2_000);
  reading.abort();
  await Promise.all(loops);
  const stale = (await read(readers)).filter(value => value !== 'new').length;
  const held = await Promise.all(readers.map(cache => cache.stores[0].hasMany(KEYS)));
  return { stale, held: held.flat().filter(Boolean).length };
}

const WRITES = {
  del: cache => Promise.all(KEYS.map(key => cache.del(key))),
  set: cache => Promise.all(KEYS.map(key => cache.set(key, 'new'))),
  clear: cache => cache.clear(),
};

it.each(Object.keys(WRITES))('no hot key stays stale in front of Redis after %s()', async method => {
  const { stale, held } = await changeHotKeys(await startCaches(), WRITES[method]);
  expect(stale).toBe(0);
  expect(held).toBeGreaterThan(0);
});

it('hot keys stay stale with sharedStoreLagMs: 0', async () => {
  const { stale } = await changeHotKeys(await startCaches({ sharedStoreLagMs: 0 }), WRITES.del);
  expect(stale).toBeGreaterThan(0);
});

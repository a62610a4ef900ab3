import { AsyncLocalStorage } from 'node:async_hooks';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { NEVER, range } from 'rxjs';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { GwyhClientProxy, GwyhModule, GwyhNode, OnGwyhMissed } from '../../../lib/index.js';
import { runInCleanContext } from '../../../lib/shared/async-context.js';
import { handler, moduleOf, startCluster } from '../nest/applications.js';
import { internalsOf } from '../../../lib/runtime/node-internals.js';

const storage = new AsyncLocalStorage<string>();
let found: unknown[];

/** Records the store that a callback starts with, and leaves one behind. */
function visit(): void {
  found.push(storage.getStore());
  storage.enterWith('tenant');
}

async function start(metadata = {}, options = {}) {
  const cluster = await startCluster(2, index => {
    const imports = [GwyhModule.forRoot({ requests: true, ...options })];
    return NestFactory.createApplicationContext(moduleOf({ imports, ...(index === 1 && metadata) }), { logger: false });
  });
  const nodes = cluster.apps.map(app => app.get(GwyhNode));
  return { cluster, nodes, client: cluster.apps[0].get(GwyhClientProxy) };
}

const clean = (calls: number) => Array.from({ length: calls }, () => undefined);

beforeEach(() => void (found = []));
afterEach(() => storage.disable());

it("keeps a callback's store for its async work, and from the caller", async () => {
  await storage.run('caller', async () => {
    const later = runInCleanContext(async () => {
      visit();
      runInCleanContext(visit);
      await undefined;
      return storage.getStore();
    });
    expect(storage.getStore()).toBe('caller');
    expect(await later).toBe('tenant');
  });
  expect(found).toEqual(clean(2));
});

it.each([{}, { concurrency: 1 }, { queue: 'workers' }, { queue: 'workers', concurrency: 1 }])(
  'starts event handlers clean with %j',
  async options => {
    const controllers = [handler(EventPattern('tick'), visit)];
    const { cluster, client } = await start({ controllers }, options);
    for (let i = 0; i < 5; i++) client.emit('tick', i);
    await storage.run('test', () => cluster.settle());
    expect(found).toEqual(clean(5));
  },
);

it('starts broadcast, channel and member listeners clean', async () => {
  const { cluster, nodes } = await start();
  nodes[1].onBroadcast(visit);
  nodes[1].channel('c').onBroadcast(visit);
  nodes[1].on('tags', visit);
  for (let i = 0; i < 2; i++) {
    void nodes[0].broadcast(Uint8Array.of(i));
    void nodes[0].channel('c').broadcast(Uint8Array.of(i));
  }
  nodes[0].setTags({ role: 'worker' });
  await storage.run('test', () => cluster.network.run(250));
  expect(found).toEqual(clean(5));
});

it('starts each @OnGwyhMissed() method clean', async () => {
  class Caches {
    @OnGwyhMissed() first() {
      visit();
    }
    @OnGwyhMissed() second() {
      visit();
    }
  }
  const { cluster, nodes } = await start({ providers: [Caches] });
  internalsOf(nodes[1]).reportMissed({ reason: 'lost' });
  await storage.run('test', () => cluster.network.run(1_000));
  expect(found).toEqual(clean(2));
});

it('starts request handlers, reply callbacks and cancellation listeners clean', async () => {
  const controllers = [
    handler(MessagePattern('count'), () => range(2)),
    handler(MessagePattern('hang'), (_, context) => (context.getSignal().addEventListener('abort', visit), NEVER)),
  ];
  const { cluster, client, nodes } = await start({ controllers });
  nodes[1].serve('raw', request => (visit(), request.onCancel(visit)));
  await cluster.settle();
  for (let i = 0; i < 2; i++) {
    client.send('count').subscribe(visit);
    client.sendAll('count').subscribe(visit);
    client.send('hang', 0, { timeoutMs: 100 }).subscribe({ error: visit });
    nodes[0].requestStream('raw', Uint8Array.of(), { error: visit }, { timeoutMs: 100 });
  }
  await storage.run('test', () => cluster.network.run(1_000));
  expect(found).toEqual(clean(2 * (2 + 1 + 2 + 3)));
});

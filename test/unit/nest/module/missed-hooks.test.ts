import { Injectable, Scope } from '@nestjs/common';
import { LazyModuleLoader } from '@nestjs/core';
import { expect, it } from 'vitest';
import { GwyhModule, GwyhNode, OnGwyhMissed } from '../../../../lib/index.js';
import { moduleOf, startCluster } from '../applications.js';
import { MemoryLogger } from '../memory-logger.js';
import { internalsOf } from '../../../../lib/runtime/node-internals.js';

@Injectable()
class Cache {
  readonly reasons = [];

  @OnGwyhMissed()
  flush({ reason }) {
    this.reasons.push(reason);
  }
}

async function start(providers = []) {
  const logger = new MemoryLogger();
  const cluster = await startCluster(1, moduleOf({ imports: [GwyhModule.forRoot({ logger })], providers }));
  const [app] = cluster.apps;
  const miss = async () => {
    internalsOf(app.get(GwyhNode)).reportMissed({ reason: 'lost' });
    await cluster.settle();
  };
  return { app, miss, logger };
}

it('calls each instance once, however it is provided', async () => {
  const { app, miss } = await start([
    Cache,
    { provide: 'alias', useExisting: Cache },
    { provide: 'value', useValue: new Cache() },
    { provide: 'factory', useFactory: async () => new Cache() },
    { provide: 'transient', useClass: class extends Cache {}, scope: Scope.TRANSIENT },
    { provide: 'owner', inject: ['transient'], useFactory: cache => ({ reasons: cache.reasons }) },
  ]);
  await miss();
  expect([Cache, 'value', 'factory', 'owner'].map(token => app.get(token).reasons)).toEqual(Array(4).fill(['lost']));
});

it('calls a provider of a lazy module, once it has been constructed', async () => {
  const { app, miss, logger } = await start();
  let connect;
  const connecting = new Promise(resolve => (connect = resolve));
  class LazyCache extends Cache {}
  Reflect.defineMetadata('design:paramtypes', ['database'], LazyCache);
  const module = moduleOf({ providers: [LazyCache, { provide: 'database', useFactory: () => connecting }] });
  const loading = app.get(LazyModuleLoader).load(() => module);
  await miss();
  connect({});
  const cache = (await loading).get(LazyCache);
  await miss();
  expect(cache.reasons).toEqual(['lost']);
  expect(logger.of('error')).toEqual([]);
});

it('refuses a request-scoped provider', async () => {
  await expect(start([{ provide: Cache, useClass: Cache, scope: Scope.REQUEST }])).rejects.toThrow('request-scoped');
});

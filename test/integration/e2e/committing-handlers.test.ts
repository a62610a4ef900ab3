import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate as turn } from 'node:timers/promises';
import { ApolloDriver } from '@nestjs/apollo';
import { Module, UseInterceptors } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { GraphQLModule, Query, Resolver } from '@nestjs/graphql';
import { SubscribeMessage, WebSocketGateway } from '@nestjs/websockets';
import { concatMap } from 'rxjs';
import { io } from 'socket.io-client';
import { expect, it, onTestFinished } from 'vitest';
import { GwyhCache, GwyhCacheModule } from '../../../lib/cache/index.js';
import { GwyhModule } from '../../../lib/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';

const outside = AsyncLocalStorage.snapshot();

it.each([
  ['16s', false],
  [0, true],
])('with commitLagMs %j, a resolver and a gateway leave an old value: %s', async (commitLagMs, isLeft) => {
  // Another request caches the old row during the commit.
  const commit = key => turn().then(() => outside(() => cache.wrap(key, () => key)));

  @Resolver()
  @WebSocketGateway()
  @UseInterceptors({ intercept: (_, next) => next.handle().pipe(concatMap(commit)) })
  class Shop {
    @Query(() => String)
    resolver() {
      return cache.invalidate('resolver').then(() => 'resolver');
    }
    @SubscribeMessage('change')
    gateway() {
      return cache.invalidate('gateway').then(() => 'gateway');
    }
  }
  const graphql = GraphQLModule.forRoot({ driver: ApolloDriver, autoSchemaFile: true });
  @Module({ imports: [GwyhModule.forRoot(), GwyhCacheModule.forRoot({ commitLagMs }), graphql], providers: [Shop] })
  class AppModule {}
  const options = { logger: false, forceCloseConnections: true };
  const cluster = await createTestCluster(1, () => NestFactory.create(AppModule, options));
  onTestFinished(() => cluster.close());
  const [app] = cluster.apps;
  const cache = app.get(GwyhCache);
  await app.listen(0, '127.0.0.1');
  const url = await app.getUrl();

  const response = await fetch(`${url}/graphql?query={resolver}`, { headers: { 'content-type': 'application/json' } });
  expect([await response.json(), cache.has('resolver')]).toEqual([{ data: { resolver: 'resolver' } }, isLeft]);

  const socket = io(url, { transports: ['websocket'] });
  onTestFinished(() => void socket.close());
  expect([await socket.emitWithAck('change', 0), cache.has('gateway')]).toEqual(['gateway', isLeft]);
});

import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { expect, it } from 'vitest';
import { GwyhClientProxy, GwyhModule, GwyhRecordBuilder } from '../../../../lib/index.js';
import { handler, moduleOf, startCluster } from '../applications.js';

it("a context's args hold the pattern and the headers, as interceptors for NATS and Redis expect", async () => {
  const seen = [];
  const record = (_data, { args }) => seen.push([args[0], args[2]]);
  const root = moduleOf({
    imports: [GwyhModule.forRoot({ requests: true })],
    controllers: [handler(MessagePattern('order.find'), record), handler(EventPattern('order.created'), record)],
  });
  const cluster = await startCluster(2, () => NestFactory.createApplicationContext(root, { logger: false }));
  const client = cluster.apps[0].get(GwyhClientProxy);
  await lastValueFrom(client.send('order.find', 7));
  client.emit('order.created', new GwyhRecordBuilder(7).setHeaders({ tenant: 'a' }).setKey('7').build());
  await cluster.settle();
  expect(seen).toEqual([
    ['order.find', {}],
    ['order.created', { tenant: 'a' }],
    ['order.created', { tenant: 'a' }],
  ]);
});

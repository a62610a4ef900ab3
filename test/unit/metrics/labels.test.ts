import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { NestFactory } from '@nestjs/core';
import { Registry } from 'prom-client';
import { lastValueFrom } from 'rxjs';
import { expect, it } from 'vitest';
import { GwyhClientProxy, GwyhModule, GwyhNode } from '../../../lib/index.js';
import { registerGwyhMetrics } from '../../../lib/metrics/prometheus.js';
import { handler, moduleOf, startCluster } from '../nest/applications.js';
import { MemoryLogger } from '../nest/memory-logger.js';

it("a sender's series have the pattern of the handler, and no name with an id", async () => {
  const controllers = [
    handler(EventPattern('user.>'), () => undefined),
    handler(EventPattern('user.*.renamed'), () => undefined),
    handler(EventPattern('user.created'), () => undefined),
    handler(EventPattern('report.2027'), () => undefined),
    handler(EventPattern('mail.*', { queue: 'mailers' }), () => undefined),
    handler(MessagePattern('profile.*'), () => 1),
  ];
  const cluster = await startCluster(2, index => {
    const options = { requests: true, wildcards: true, service: ['shop', 'users'][index], logger: new MemoryLogger() };
    const root = moduleOf({ imports: [GwyhModule.forRoot(options)], controllers: index === 1 ? controllers : [] });
    return NestFactory.createApplicationContext(root, { logger: false });
  });
  const client = cluster.apps[0].get(GwyhClientProxy);
  const registry = new Registry();
  registerGwyhMetrics({ node: cluster.apps[0].get(GwyhNode) }, { registry });

  for (const name of ['user.alice.moved', 'user.alice.renamed', 'user.created', 'report.2027', 'mail.alice']) {
    client.emit(name, 1);
  }
  for (const unhandled of ['v2.order.craeted', 'order.17.paid', 'order.alice@example.com']) client.emit(unhandled, 1);
  client.forService('users').emit('mail.alice', 1);
  await lastValueFrom(client.send('profile.alice', 1));
  await cluster.settle();
  // The labels outlast the handlers.
  await cluster.stop(cluster.apps[1]);
  await cluster.settle();
  client.emit('user.alice.left', 1);
  await cluster.settle();

  const { values } = await registry.getSingleMetric('gwyh_pattern_messages_total').get();
  const counted = values.filter(({ value }) => value > 0);
  expect(Object.fromEntries(counted.map(({ labels, value }) => [labels.pattern, value]))).toEqual({
    'user.>': 2,
    'user.*.renamed': 1,
    'user.created': 1,
    'report.2027': 1,
    'mail.*': 2,
    'profile.*': 1,
    'v2.order.craeted': 1,
    '(other)': 2,
  });
  expect(await registry.metrics()).not.toContain('alice');
});

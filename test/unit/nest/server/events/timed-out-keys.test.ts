import { UseInterceptors } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { raceWith, Subject } from 'rxjs';
import { expect, it } from 'vitest';
import { GwyhClientProxy, GwyhModule, GwyhRecordBuilder } from '../../../../../lib/index.js';
import { handler, moduleOf, startCluster } from '../../applications.js';
import { MemoryLogger } from '../../memory-logger.js';

const keyed = (state, key) => new GwyhRecordBuilder(state).setKey(key).build();

it.each([
  ['a plain event', {}, client => client],
  ['a job', { queue: 'views' }, client => client],
  ['an event for a service', {}, client => client.forService('shop')],
])('%s holds its key until the method ends, although an interceptor has timed out', async (_, extras, through) => {
  const logger = new MemoryLogger();
  const written = [];
  let finishFirst;
  const Orders = handler(EventPattern('order', extras), async state => {
    if (state === 'created') await new Promise(resolve => (finishFirst = resolve));
    written.push(state);
  });
  // Acts like timeout(), at a moment that the test chooses.
  const deadline = new Subject();
  const intercept = (context, next) =>
    context.switchToRpc().getData() === 'created' ? next.handle().pipe(raceWith(deadline)) : next.handle();
  UseInterceptors({ intercept })(Orders);
  const other = handler(EventPattern('order', extras), () => undefined);
  const cluster = await startCluster(2, index => {
    const imports = [GwyhModule.forRoot({ logger, service: ['api', 'shop'][index] })];
    const module = moduleOf({ imports, controllers: index === 0 ? [] : [Orders, other] });
    return NestFactory.createApplicationContext(module, { logger: false });
  });
  const client = through(cluster.apps[0].get(GwyhClientProxy));

  client.emit('order', keyed('created', 7));
  client.emit('order', keyed('paid', 7));
  await cluster.network.run(500);
  deadline.error(new Error('Timeout has occurred'));
  client.emit('order', keyed('unrelated', 8));
  await cluster.network.run(500);
  expect(written).toEqual(['unrelated']);

  finishFirst();
  await cluster.network.run(500);
  expect(written).toEqual(['unrelated', 'created', 'paid']);
});

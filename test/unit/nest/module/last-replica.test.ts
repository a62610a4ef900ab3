import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { expect, it } from 'vitest';
import { GwyhCache, GwyhCacheModule } from '../../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule } from '../../../../lib/index.js';
import { handler, moduleOf, startCluster } from '../applications.js';
import { MemoryLogger } from '../memory-logger.js';

const emit = pattern => app => app.get(GwyhClientProxy).emit(pattern, 1);

it.each([
  ['an invalidation draws no warning', app => app.get(GwyhCache).invalidate('price'), []],
  ['an event for the replicas draws no warning', emit('changed'), []],
  ['an event for another service names the cause', emit('mail'), [expect.stringContaining('had shut down')]],
])('after the only peer has left, %s', async (_title, send, warnings) => {
  const logger = new MemoryLogger();
  const root = moduleOf({
    imports: [GwyhModule.forRoot({ logger }), GwyhCacheModule.forRoot()],
    controllers: [handler(EventPattern('changed'), () => undefined)],
  });
  const { apps, network } = await startCluster(2, () => NestFactory.createApplicationContext(root, { logger: false }));
  await network.until(apps[1].close());
  await network.run(1_000);
  send(apps[0]);
  await network.run(60_000);
  expect(logger.of('warn')).toEqual(warnings);
});

import { NestFactory } from '@nestjs/core';
import { MessagePattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { expect, it } from 'vitest';
import { gwyh, GwyhClientProxy, GwyhModule } from '../../../../../lib/index.js';
import { handler, moduleOf, startCluster } from '../../applications.js';

const SLOTS = 12;

// The smallest limit is 4 MiB. A request counts with its encoded data while it waits, and twice that once it runs.
it.each([
  [150_000, 12],
  [300_000, 7],
])('of 12 waiting requests of %i bytes, %i start, and the others are refused', async (bytes, expected) => {
  const held = [];
  const hold = () => new Promise(resolve => held.push(resolve));
  const releaseAll = () => held.splice(0).forEach(resolve => resolve('done'));
  const cluster = await startCluster(2, async index => {
    const controllers = [
      handler(MessagePattern('work', { concurrency: SLOTS }), hold),
      handler(MessagePattern('ping'), () => 'pong'),
    ];
    const imports = [GwyhModule.forRoot({ requests: true, ...(index === 1 && { maxSendQueueBytes: 65_536 }) })];
    const module = moduleOf({ imports, controllers: index === 1 ? controllers : [] });
    const app = await NestFactory.createMicroservice(module, { ...gwyh, logger: false });
    await app.listen();
    return app;
  });
  const { network, apps } = cluster;
  const client = apps[0].get(GwyhClientProxy);
  const send = (pattern, data) =>
    lastValueFrom(client.send(pattern, data, { timeoutMs: 60_000 })).catch(error => error.name);

  for (let i = 0; i < SLOTS; i++) void send('work', i);
  await network.run(100);
  const outcomes = Array.from({ length: SLOTS }, () => send('work', new Uint8Array(bytes)));
  await network.run(5_000);
  releaseAll();
  await network.run(100);
  expect(held).toHaveLength(expected);
  expect(await network.until(send('ping', {}))).toBe('pong');

  releaseAll();
  const ends = await network.until(Promise.all(outcomes));
  expect(ends.toSorted()).toEqual([...Array(SLOTS - expected).fill('GwyhBusyError'), ...Array(expected).fill('done')]);
});

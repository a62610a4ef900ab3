import { NestFactory } from '@nestjs/core';
import { MessagePattern, RpcException } from '@nestjs/microservices';
import { firstValueFrom, lastValueFrom, Observable, toArray } from 'rxjs';
import { expect, it } from 'vitest';
import { GwyhClientProxy, GwyhModule, GwyhNode } from '../../lib/index.js';
import { handler, moduleOf, startCluster } from '../unit/nest/applications.js';

const logger = { log() {}, warn() {}, error() {} };

/** Application 0 only calls. The others serve 'job' with `run(index, data)`. */
async function start(servers: number, run) {
  const cluster = await startCluster(servers + 1, index => {
    const controllers = index === 0 ? [] : [handler(MessagePattern('job'), data => run(index, data))];
    const module = moduleOf({ imports: [GwyhModule.forRoot({ requests: true, logger })], controllers });
    return NestFactory.createApplicationContext(module, { logger: false, abortOnError: false });
  });
  const { network, apps } = cluster;
  const pause = ms => new Promise<void>(resolve => network.schedule(network.now() + ms, resolve));
  return { cluster, network, apps, pause, client: apps[0].get(GwyhClientProxy) };
}

it.each([
  [1, new RpcException('no database')],
  [40, new Error('no database')],
])('an instance that throws at once attracts no extra requests (%i at a time)', async (concurrency, error) => {
  const { network, client, pause } = await start(4, index => (index === 1 ? Promise.reject(error) : pause(20)));
  let [sent, failed] = [0, 0];
  const work = async () => {
    while (sent++ < 400) await lastValueFrom(client.send('job', {}).pipe(toArray())).catch(() => failed++);
  };
  await network.until(Promise.all(Array.from({ length: concurrency }, work)));
  expect(failed).toBeGreaterThan(0);
  // It gets its share of the first requests, which leave before any error is known.
  expect(failed - concurrency / 4).toBeLessThan(25);
});

it('an instance that shuts down answers the nested calls of its handlers', async () => {
  const { cluster, apps, client, pause } = await start(1, async (_index, data) => {
    if (data === 'inner') return 'ok';
    await pause(1_000);
    return firstValueFrom(apps[1].get(GwyhClientProxy).send('job', 'inner'));
  });
  const reply = firstValueFrom(client.send('job', 'outer'));
  await cluster.network.until(pause(100));
  await cluster.stop(apps[1]);
  expect(await reply).toBe('ok');
});

it('an endless stream ends early at shutdown, and a short one completes', async () => {
  const { cluster, network, apps, client, pause } = await start(
    1,
    (_index, { ms }) =>
      new Observable(subscriber => {
        subscriber.next('first');
        if (ms > 0) void pause(ms).then(() => subscriber.complete());
      }),
  );
  const endOf = ms =>
    lastValueFrom(client.send('job', { ms })).catch(({ message }) => ({ message, at: network.now() }));
  const endless = endOf(0);
  network.advance(10);
  await network.until(pause(10));
  network.advance(30_000);
  const short = endOf(2_000);
  await network.until(pause(10));
  const node = apps[1].get(GwyhNode);
  const startedAt = network.now();
  await cluster.stop(apps[1]);
  expect(node.isClosed).toBe(true);
  expect(network.now() - startedAt).toBeLessThan(4_000);
  expect(await short).toBe('first');
  expect((await endless).message).toContain('shut down before the stream ended');
  expect((await endless).at - startedAt).toBeLessThan(1_500);
});

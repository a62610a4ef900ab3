import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule, GwyhNode } from '../../../lib/index.js';
import { alwaysGossip } from '../../support/nodes/gossip-only.js';
import { handler, moduleOf, startCluster } from '../../unit/nest/applications.js';
import { problemsOf } from './listeners.js';

/** Application 0 emits. The others handle ten rows at a time in the given ms each, or ignore them. */
async function start(handlerMs: (number | undefined)[], options = {}) {
  const hosts = [undefined, ...handlerMs].map(ms => ({ ms, rows: 0, others: 0, warnings: [] }));
  const cluster = await startCluster(hosts.length, index => {
    const host = hosts[index];
    const warn = line => void host.warnings.push(line);
    const store = () => {
      host.rows++;
      return host.ms > 0 ? new Promise(resolve => network.schedule(network.now() + host.ms, resolve)) : undefined;
    };
    const controllers = [
      handler(EventPattern('row'), store),
      handler(EventPattern('other'), () => void host.others++),
      handler(MessagePattern('ping'), () => 'pong'),
    ];
    const logger = { log() {}, warn, error: warn };
    const gwyh = GwyhModule.forRoot({ requests: true, concurrency: 10, logger, ...options });
    const module = moduleOf({ imports: [gwyh], controllers: host.ms === undefined ? [] : controllers });
    return NestFactory.createApplicationContext(module, { logger: false, abortOnError: false });
  });
  const { network, apps } = cluster;
  const client = apps[0].get(GwyhClientProxy);
  alwaysGossip(apps[0].get(GwyhNode));
  async function pass(ms, stepMs = 10) {
    for (const end = network.now() + ms; network.now() < end; await network.run(0)) network.advance(stepMs);
  }
  /** Awaits each row, and produces 4,000 a second at most, as an import from a database does. */
  async function importFor(ms) {
    const loop = { sent: 0, end: network.now() + ms };
    void (async () => {
      for (; network.now() < loop.end; loop.sent++) {
        await lastValueFrom(client.emit('row', loop.sent));
        if (loop.sent % 40 === 0) await new Promise(resolve => network.schedule(network.now() + 9, resolve));
      }
    })();
    await pass(ms + 3_000);
    return loop.sent;
  }
  return { network, apps, client, emitter: hosts[0], listeners: hosts.slice(1), pass, importFor };
}

it.each([
  ['alone', [50]],
  ['a third as fast as the others', [20, 20, 60]],
  ['among services that ignore the events', [50, undefined, undefined]],
])('an emitter follows handlers that are %s', async (_name, handlerMs) => {
  const { emitter, listeners, importFor } = await start(handlerMs, { maxHandlerBacklogBytes: 2 ** 19 });
  const sent = await importFor(8_000);
  expect(listeners.map(({ rows }) => rows)).toEqual(handlerMs.map(ms => (ms === undefined ? 0 : sent)));
  expect(sent).toBeGreaterThan(1_200);
  expect(sent).toBeLessThan(2_200);
  expect(problemsOf(emitter, ...listeners)).toEqual([]);
});

it('an emitter leaves handlers behind that are a twentieth as fast, and both say so', async () => {
  const { emitter, listeners, importFor } = await start([20, 20, 400]);
  const sent = await importFor(8_000);
  expect(listeners.slice(0, 2).map(({ rows }) => rows)).toEqual([sent, sent]);
  expect(sent).toBeGreaterThan(2_000);
  expect(problemsOf(emitter)).toEqual([expect.stringMatching(/^"nestjs-gwyh" on "10.0.0.4" .* is too slow/)]);
  expect(listeners[2].warnings).toContainEqual(expect.stringContaining('has stopped waiting'));
});

it('handlers that take seconds do not hold a slow stream up for the others', async () => {
  const { client, emitter, listeners, pass } = await start([0, 0, 4_000], {
    concurrency: 1,
    maxHandlerBacklogBytes: 65_536,
  });
  for (let i = 0; i < 150; i++) {
    client.emit('row', i);
    await pass(200, 100);
  }
  expect(listeners.slice(0, 2).map(({ rows }) => rows)).toEqual([150, 150]);
  expect(emitter.warnings).toContainEqual(expect.stringContaining('is too slow'));
});

it('a backlog delays no invalidation, request or other pattern, and does not flush the cache', async () => {
  const { network, apps, client, listeners, pass } = await start([1_000]);
  const [writer, reader] = apps.map(app => new GwyhCache(app.get(GwyhNode)));
  for (const key of ['a', 'b']) await reader.wrap(key, () => 'old');
  for (let i = 0; i < 500; i++) client.emit('row', i);
  await pass(6_000);
  expect(listeners[0].warnings).toContainEqual(expect.stringContaining('overdue'));

  void writer.invalidate('a');
  const sentAt = network.now();
  await network.until(lastValueFrom(client.send('ping', {})));
  expect(network.now() - sentAt).toBeLessThan(5);
  expect([reader.has('a'), reader.has('b'), reader.stats().flushes]).toEqual([false, true, 0]);

  for (let i = 0; i < 200; i++) client.emit('other', i);
  await pass(20);
  expect(listeners[0].others).toBe(200);
});

it('a backlog delays the awaited emits of another pattern only at first', async () => {
  const { client, listeners, pass } = await start([1_000]);
  for (let i = 0; i < 500; i++) client.emit('row', i);
  await pass(500);
  void (async () => {
    for (let i = 0; i < 500; i++) await lastValueFrom(client.emit('other', i));
  })();
  await pass(4_000);
  expect(listeners[0].others).toBe(500);
});

it('a burst that is larger than the handler backlog arrives whole', async () => {
  const { client, listeners, pass } = await start([10], { concurrency: 100, maxHandlerBacklogBytes: 2 ** 25 });
  for (let i = 0; i < 60_000; i++) client.emit('row', 'x'.repeat(300));
  await pass(8_000);
  expect(listeners[0].rows).toBe(60_000);
});

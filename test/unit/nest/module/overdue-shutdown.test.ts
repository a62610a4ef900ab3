import { setTimeout as delay } from 'node:timers/promises';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { GwyhCache, GwyhCacheModule } from '../../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule, GwyhNode, GwyhRecordBuilder } from '../../../../lib/index.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';
import { MemoryLogger } from '../memory-logger.js';

const QUIET = { logger: false, abortOnError: false };

async function start(network, service, metadata) {
  const logger = new MemoryLogger();
  const link = { isCut: false };
  const cuttable = {
    ...Object.fromEntries(
      ['resolve', 'now', 'wallClock', 'schedule', 'endOfTurn', 'random'].map(name => [
        name,
        network[name].bind(network),
      ]),
    ),
    async bind(local, receive) {
      const socket = await network.bind(local, (...args) => link.isCut || receive(...args));
      const send = socket.send.bind(socket);
      socket.send = (...args) => link.isCut || send(...args);
      return socket;
    },
  };
  const keys = [`hex:${'0123456789abcdef'.repeat(4)}`];
  const options = {
    network: cuttable,
    logger,
    service,
    keys,
    peers: ['10.0.0.1:6969'],
    requests: true,
    gracePeriodMs: 0,
  };
  @Module({ imports: [GwyhModule.forRoot(options), GwyhCacheModule.forRoot({ partitionTtlMs: 3_000 })], ...metadata })
  class App {}
  const app = await network.until(NestFactory.createApplicationContext(App, QUIET));
  return { app, logger, link, node: app.get(GwyhNode), client: app.get(GwyhClientProxy), cache: app.get(GwyhCache) };
}

/** The writer has a shutdown hook that runs until `endShutdown()`. */
async function startPair() {
  const network = new VirtualNetwork();
  const handled = [];
  @Controller()
  class Handlers {
    @EventPattern('changed')
    changed(data) {
      handled.push(data);
    }

    @EventPattern('job', { queue: 'workers', concurrency: 1 })
    async job(data) {
      await new Promise(resolve => network.schedule(network.now() + 1_000, resolve));
      handled.push(data);
    }

    @MessagePattern('double')
    double(value) {
      return 2 * value;
    }
  }
  let endHook, closed;
  const hasHookBegun = () => endHook !== undefined;
  const hook = { onApplicationShutdown: () => new Promise(resolve => (endHook = resolve)) };
  const reader = await start(network, 'reader', { controllers: [Handlers] });
  const writer = await start(network, 'writer', { providers: [{ provide: 'hook', useValue: hook }] });
  await network.run(5_000);
  for (const { cache } of [reader, writer]) await network.until(cache.wrap('row', () => 'old', { ttlMs: 3_600_000 }));
  async function outlastGracePeriod() {
    closed = writer.app.close();
    while (!hasHookBegun()) await Promise.all([network.run(10), delay(1)]);
    // The grace period is in real time.
    await delay(5);
    await network.run(500);
  }
  function endShutdown() {
    endHook();
    return network.until(closed);
  }
  return { network, handled, reader, writer, outlastGracePeriod, endShutdown };
}

describe('an application whose shutdown outlasts the grace period', () => {
  it.each([0, 25_000, 300_000])('emits, sends and invalidates after a silence of %i ms', async silenceMs => {
    const { network, handled, reader, writer, outlastGracePeriod, endShutdown } = await startPair();
    await outlastGracePeriod();
    await network.run(silenceMs);
    expect(reader.cache.has('row')).toBe(true);
    expect(await network.until(lastValueFrom(writer.client.send('double', 2)))).toBe(4);
    await network.until(lastValueFrom(writer.client.forService('reader', { confirm: true }).emit('job', 'confirmed')));
    await network.until(writer.cache.invalidate('row', { confirm: true }));
    expect(reader.cache.has('row')).toBe(false);
    writer.client.emit('changed', 'event');
    writer.client.emit('job', 'job');
    await endShutdown();
    await network.run(2_000);
    expect(handled).toEqual(['confirmed', 'event', 'job']);
    expect(writer.logger.of('warn')).toEqual([]);
  });

  it('serves no cache hits', async () => {
    const { network, writer, outlastGracePeriod } = await startPair();
    await outlastGracePeriod();
    expect(await network.until(writer.cache.wrap('row', () => 'new'))).toBe('new');
  });

  it('counts as having left when it is killed', async () => {
    const { network, reader, writer, outlastGracePeriod } = await startPair();
    await start(network, 'bystander', {});
    await network.run(5_000);
    const changes = [];
    for (const type of ['down', 'left']) reader.node.on(type, ({ state }) => changes.push(state));
    await outlastGracePeriod();
    await network.until(writer.cache.invalidate('other'));
    await network.run(100);
    writer.link.isCut = true;
    await network.until(reader.cache.invalidate('other', { confirm: true, timeoutMs: 200 }));
    await network.run(12_000);
    expect(reader.cache.has('row')).toBe(true);
    await network.run(48_000);
    expect(changes).toEqual(['left']);
    // It was still writing, so `crashTtlMs` applies.
    expect(reader.cache.has('row')).toBe(false);
    expect(reader.logger.of('warn')).toEqual([]);
  });

  it('does not partition the last instance when it is killed', async () => {
    const { network, reader, writer, outlastGracePeriod } = await startPair();
    await outlastGracePeriod();
    writer.link.isCut = true;
    await network.run(60_000);
    expect(reader.cache.has('row')).toBe(true);
  });

  it('hands its earlier and later jobs over before it is killed', async () => {
    const { network, handled, writer, outlastGracePeriod } = await startPair();
    const jobs = Array.from({ length: 20 }, (_, i) => i);
    const emit = job => writer.client.emit('job', new GwyhRecordBuilder(job).setKey('order').build());
    jobs.slice(0, 10).forEach(emit);
    await outlastGracePeriod();
    jobs.slice(10).forEach(emit);
    await network.run(1_000);
    writer.link.isCut = true;
    await network.run(60_000);
    expect(handled).toEqual(jobs);
  });

  it('warns of the events that no member can take over', async () => {
    const { writer, outlastGracePeriod } = await startPair();
    writer.client.forService('absent').emit('changed', 1);
    await outlastGracePeriod();
    expect(writer.logger.of('warn')).toContainEqual(expect.stringContaining('without a running replica (1)'));
  });

  it('delivers what it has emitted while it was cut off', async () => {
    const { network, handled, reader, writer, outlastGracePeriod } = await startPair();
    await outlastGracePeriod();
    writer.link.isCut = true;
    writer.client.emit('changed', 'event');
    void writer.cache.invalidate('row');
    await network.run(20_000);
    expect(reader.node.members()).toEqual([]);
    writer.link.isCut = false;
    await network.run(20_000);
    expect([handled, reader.cache.has('row')]).toEqual([['event'], false]);
  });

  it('says that it has shut down once close() has ended', async () => {
    const { writer, outlastGracePeriod, endShutdown } = await startPair();
    await outlastGracePeriod();
    await endShutdown();
    const message = 'the application has shut down';
    await expect(lastValueFrom(writer.client.emit('changed', 1))).rejects.toThrow(message);
    await expect(lastValueFrom(writer.client.send('double', 1))).rejects.toThrow(message);
    await expect(writer.cache.invalidate('row')).rejects.toThrow(message);
    await expect(writer.node.request('name', new Uint8Array())).rejects.toThrow(message);
  });
});

it('the node leaves after a close() that fails', async () => {
  @Module({
    imports: [GwyhModule.forRoot({ network: new VirtualNetwork(), logger: new MemoryLogger(), gracePeriodMs: 0 })],
  })
  class App {}
  const app = await NestFactory.create(App, QUIET);
  await app.init();
  app.getHttpAdapter().close = () => Promise.reject(new Error('cannot close'));
  await expect(app.close()).rejects.toThrow('cannot close');
  await expect.poll(() => app.get(GwyhNode).isClosed).toBe(true);
});

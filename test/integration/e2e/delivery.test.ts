import { Controller, Injectable, Module, Scope } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { beforeEach, describe, expect, it } from 'vitest';
import { gwyh, GwyhClientProxy, GwyhModule, GwyhNode, GwyhServer, OnGwyhMissed } from '../../../lib/index.js';
import { DEFAULT_CONCURRENCY } from '../../../lib/runtime/backlog/handler-queue.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { MemoryLogger } from '../../unit/nest/memory-logger.js';

let network;
beforeEach(() => void (network = new VirtualNetwork()));

const pause = ms => new Promise(resolve => network.schedule(network.now() + ms, resolve));
const never = () => new Promise(() => {});
const range = length => Array.from({ length }, (_, i) => i);
const total = missed => missed.reduce((sum, { count }) => sum + count, 0);
const hooks = useFactory => [{ provide: 'hooks', inject: [GwyhClientProxy, GwyhNode], useFactory }];

/** An application on a host of its own. `work` handles the pattern of that name. */
async function start({ work = () => {}, providers = [], asStrategy = false, ...options } = {}) {
  const [handled, others, missed] = [[], [], []];
  const logger = new MemoryLogger();
  @Controller()
  class Events {
    @EventPattern('work')
    work(data) {
      handled.push(data);
      return work(data);
    }

    @EventPattern('other')
    other(data) {
      others.push(data);
    }

    @OnGwyhMissed()
    flush(info) {
      missed.push(info);
    }
  }
  const gossip = GwyhModule.forRoot({
    network,
    logger,
    keys: [`hex:${'0123456789abcdef'.repeat(4)}`],
    peers: ['10.0.0.1:6969'],
    ...options,
  });
  @Module({ imports: [gossip], controllers: [Events], providers })
  class App {}
  const quiet = { logger: false, abortOnError: false };
  const app = await (asStrategy
    ? NestFactory.createMicroservice(App, { ...gwyh, ...quiet })
    : network.until(NestFactory.createApplicationContext(App, quiet)));
  if (asStrategy) await app.listen();
  const [node, server, client] = [GwyhNode, GwyhServer, GwyhClientProxy].map(type => app.get(type));
  return { app, node, server, client, logger, handled, others, missed };
}

async function pair(options, senderOptions = {}) {
  const receiver = await start(options);
  const sender = await start(senderOptions);
  await network.run(2_000);
  return { ...receiver, sender };
}

describe('missed', () => {
  it.each([false, true])('reaches every hook and listener once (explicit strategy: %s)', async asStrategy => {
    const calls = [];
    class Base {
      @OnGwyhMissed()
      throws() {
        throw new Error('sync');
      }
    }
    @Injectable()
    class Cache extends Base {
      @OnGwyhMissed()
      async rejects() {
        throw new Error('async');
      }
    }
    const { sender, server, client, missed, logger } = await pair({
      asStrategy,
      providers: [Cache, { provide: 'alias', useExisting: Cache }],
    });
    server.on('missed', () => calls.push('server'));
    client.on('missed', () => calls.push('client'));
    await sender.node.broadcast(Uint8Array.of(1));
    await network.run(1_000);
    expect(missed).toMatchObject([{ reason: 'undecodable', count: 1, origin: { id: sender.node.id } }]);
    expect(calls).toEqual(['server', 'client']);
    expect(logger.of('error')).toEqual([
      expect.stringContaining('Cache.throws()'),
      expect.stringContaining('Cache.rejects()'),
    ]);
  });

  it('refuses a request-scoped hook', async () => {
    @Injectable({ scope: Scope.REQUEST })
    class PerRequest {
      @OnGwyhMissed()
      flush() {}
    }
    await expect(start({ providers: [PerRequest] })).rejects.toThrow('PerRequest: it is request-scoped');
  });

  it('logs sustained deserializer failures twice, with the final count at close', async () => {
    const { app, sender, missed, logger } = await pair({
      deserializer: { deserialize: () => Promise.reject(new Error('bad')) },
    });
    for (const i of range(10)) {
      sender.client.emit('work', i);
      await network.run(1_500);
    }
    await network.until(app.close());
    expect(missed).toHaveLength(10);
    expect(logger.lines.join().match(/Missed .*? events?/g)).toEqual(['Missed 1 event', 'Missed up to 9 events']);
    expect(logger.lines.join()).toContain('(and 8 more like this)');
  });
});

describe('start and stop', () => {
  it.each([
    [10, 0],
    [200, 76],
  ])('of %i events before the handlers are attached, reports %i and handles the rest', async (count, dropped) => {
    const { client } = await start();
    const providers = hooks((_, node) => ({
      async onModuleInit() {
        await node.ready();
        await pause(500);
        for (const i of range(count)) client.emit('work', String(1_000 + i));
        await pause(2_000);
      },
    }));
    const { handled, missed } = await start({ providers, maxHandlerBacklogBytes: '64KiB' });
    await network.run(100);
    expect([handled.length, total(missed)]).toEqual([count - dropped, dropped]);
  });

  it.each([undefined, { serialize: packet => pause(50).then(() => packet) }])(
    'delivers what a job emits from any hook, without awaiting (%#)',
    async serializer => {
      const { handled } = await pair();
      const names = [
        'onModuleInit',
        'onApplicationBootstrap',
        'onModuleDestroy',
        'beforeApplicationShutdown',
        'onApplicationShutdown',
      ];
      const providers = hooks(client =>
        Object.fromEntries(names.map(name => [name, () => void client.emit('work', name)])),
      );
      const job = await start({ providers, serializer });
      await network.until(job.app.close());
      await network.run(1_000);
      expect(handled.toSorted()).toEqual(names.toSorted());
      expect([job.node.isClosed, job.logger.of('warn')]).toEqual([true, []]);
    },
  );

  it('parses the options of a directly constructed server', async () => {
    const { node, sender, logger } = await pair();
    const server = new GwyhServer(node, { gracePeriodMs: '0.01s', logger });
    server.addHandler('work', never, true);
    await new Promise(resolve => server.listen(resolve));
    sender.client.emit('work');
    await network.run(100);
    await server.close();
    expect(logger.of('warn')).toEqual([expect.stringContaining('after 10 ms')]);
  });
});

describe('a burst', () => {
  it('of 100,000 emits reaches four other hosts whole', async () => {
    const receivers = [await start(), await start(), await start(), await start()];
    const { client } = await start();
    await network.run(3_000);
    for (const i of range(100_000)) client.emit('work', `product:${i}`);
    await network.run(15_000);
    for (const { handled, missed } of receivers)
      expect([handled.length, new Set(handled).size, missed]).toEqual([100_000, 100_000, []]);
  });

  it('beyond the send queue is logged with its final count at close', async () => {
    const { sender, handled } = await pair({}, { maxSendQueueBytes: '64KiB' });
    for (const _ of range(500)) sender.client.emit('work', 'x'.repeat(1_000));
    await network.until(sender.app.close());
    expect(sender.logger.of('error')).toEqual([
      expect.stringContaining('maxSendQueueBytes'),
      expect.stringContaining(`(and ${500 - handled.length - 2} more like this)`),
    ]);
  });
});

describe('slow handlers', () => {
  it.each([undefined, { deserialize: async packet => packet }])(
    'run in order within the limit, and finish at close (%#)',
    async deserializer => {
      const { app, sender, server, handled, missed } = await pair({
        concurrency: 2,
        deserializer,
        work: () => pause(100),
      });
      for (const i of range(20)) sender.client.emit('work', i);
      await network.run(50);
      expect(server.metrics()).toMatchObject({ eventsInFlight: 2, eventsWaiting: 18 });
      await network.until(app.close());
      expect([handled, missed]).toEqual([range(20), []]);
    },
  );

  it('slow the sender, so that nothing is missed', async () => {
    network = new VirtualNetwork({ conditions: { latencyMs: 1 } });
    const { sender, handled, missed } = await pair({
      concurrency: 10,
      maxHandlerBacklogBytes: '2MiB',
      work: () => pause(25),
    });
    const emitAll = async () => {
      for (const _ of range(5_000)) await lastValueFrom(sender.client.emit('work', 'x'.repeat(1_000)));
    };
    await network.until(emitAll(), 20_000);
    await network.run(5_000);
    expect([handled.length, missed]).toEqual([5_000, []]);
  });

  it('that are stuck raise missed, and stall neither other patterns nor heartbeats', async () => {
    const { sender, server, others, missed } = await pair({
      concurrency: 1,
      maxHandlerBacklogBytes: '64KiB',
      work: never,
    });
    for (const i of range(1_000)) sender.client.emit('work', i);
    await network.run(20_000);
    const { eventsDropped, eventsWaiting, eventsWaitingBytes } = server.metrics();
    expect(eventsDropped + eventsWaiting).toBe(999);
    expect(eventsWaitingBytes).toBeLessThanOrEqual(65_536);
    expect(total(missed)).toBe(999);
    expect(missed.at(-1)).toEqual({ reason: 'delayed', count: eventsWaiting });
    for (const i of range(50)) sender.client.emit('other', i);
    await network.run(100);
    expect(others).toEqual(range(50));
    expect(sender.node.metrics()).toMatchObject({ members: 1, suspects: 0 });
  });

  it('that wait for later events do not deadlock by default', async () => {
    const { sender, handled } = await pair({ work: never });
    for (const i of range(DEFAULT_CONCURRENCY + 100)) sender.client.emit('work', i);
    await network.run(900);
    expect(handled).toHaveLength(DEFAULT_CONCURRENCY);
    await network.run(3_000);
    expect(handled).toHaveLength(DEFAULT_CONCURRENCY + 100);
  });
});

import { setTimeout as pause } from 'node:timers/promises';
import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhClientProxy, GwyhModule, GwyhNode, GwyhRecord, GwyhServer } from '../../../lib/index.js';
import { encodeEvent } from '../../../lib/nest/codec/event-codec.js';
import { handler, HAS_HOOKS, moduleOf, startCluster } from '../../unit/nest/applications.js';
import { MemoryLogger } from '../../unit/nest/memory-logger.js';

/** Application 0 only emits. Each of the others has the handlers `[name, pattern, extras, function?]`. */
async function start(size, handlers, { providers = [], ...options } = {}) {
  const logger = new MemoryLogger();
  const runs = [];
  const cluster = await startCluster(size + 1, index => {
    const controllers = (index === 0 ? [] : handlers).map(([name, pattern, extras, work]) =>
      handler(EventPattern(pattern, extras), (data, context) => {
        runs.push({ name, index, data, context });
        return work?.(data);
      }),
    );
    const imports = [GwyhModule.forRoot({ logger, wildcards: true, ...options })];
    const module = moduleOf({ imports, controllers, providers: index === 0 ? [] : providers });
    return NestFactory.createApplicationContext(module, { logger: false, abortOnError: false });
  });
  const emit = async (pattern, values, from = 0) => {
    for (const data of values) await lastValueFrom(cluster.apps[from].get(GwyhClientProxy).emit(pattern, data));
    await cluster.settle();
  };
  const dataOf = name => runs.filter(run => run.name === name).map(({ data }) => data);
  return { cluster, apps: cluster.apps, logger, runs, emit, dataOf };
}

describe('queue groups', () => {
  it("use the handler's queue, then the module's, unless the handler opts out", async () => {
    const handlers = [
      ['module', 'a', {}],
      ['own', 'a', { queue: 'own' }],
      ['all', 'a', { queue: false }],
      ['empty', 'a', { queue: '' }],
    ];
    const { emit, dataOf, logger } = await start(3, handlers, { queue: 'module' });
    await emit('a', [1]);
    expect(handlers.map(([name]) => dataOf(name).length)).toEqual([1, 1, 3, 3]);
    expect([...logger.of('warn'), ...logger.of('debug').slice(1)]).toEqual([]);
  });

  it('read GWYH_QUEUE', async () => {
    vi.stubEnv('GWYH_QUEUE', 'mailers');
    onTestFinished(() => void vi.unstubAllEnvs());
    const { emit, dataOf } = await start(2, [['h', 'a', {}]]);
    await emit('a', [1]);
    expect(dataOf('h')).toEqual([1]);
  });

  it.each([[true], [7], [['a']], ['a\nb'], ['x'.repeat(256)]])('reject the name %j', async queue => {
    expect(() => new GwyhServer({ queue })).toThrow(/Option "queue" cannot be .*use a group name/s);
    await expect(start(1, [['h', 'a', { queue }]])).rejects.toThrow(/Option "queue" cannot be .*"a"/s);
  });

  it('run all matching handlers of the group on one member, each once', async () => {
    const handlers = [
      ['exact', 'user.created', {}],
      ['wild', ['user.*', 'user.>'], {}],
      ['object', { b: 1, a: 2 }, {}],
    ];
    const { emit, runs, dataOf } = await start(2, handlers, { queue: 'g' });
    await emit('user.created', [1]);
    expect(runs[0].index).toBe(runs[1].index);
    await emit(`user.${'x'.repeat(2_000)}`, [2]);
    await emit({ a: 2, b: 1 }, [3]);
    expect(handlers.map(([name]) => dataOf(name))).toEqual([[1], [1, 2], [3]]);
  });

  it('give the handler its context, also on the emitter itself', async () => {
    const { emit, runs, apps } = await start(1, [['h', 'a.*', { queue: 'g' }]], { deliverToSelf: true });
    for (const from of [0, 1]) await emit('a.b', [new GwyhRecord(from, { tenant: 'acme' })], from);
    expect(
      runs.map(({ context }) => [
        context.getPattern(),
        context.getHeaders(),
        context.getOrigin().id,
        context.getHops(),
      ]),
    ).toEqual([0, 1].map(from => ['a.b', { tenant: 'acme' }, apps[from].get(GwyhNode).id, 1 - from]));
  });

  it('run an event that was broadcast as bytes on every member', async () => {
    const { cluster, apps, dataOf } = await start(2, [['h', 'a', { queue: 'g' }]]);
    await apps[0].get(GwyhNode).broadcast(encodeEvent('a', 1));
    await cluster.settle();
    expect(dataOf('h')).toEqual([1, 1]);
  });

  it('log a failure at the handler, and do not repeat the event', async () => {
    const { emit, apps, dataOf } = await start(1, [
      ['h', 'a', { queue: 'g' }, () => Promise.reject(new Error('broken'))],
    ]);
    await emit('a', [1]);
    expect(dataOf('h')).toEqual([1]);
    expect(apps[1].get(GwyhServer).metrics()).toMatchObject({ eventsHandled: 1, handlerErrors: 1 });
    expect(apps[0].get(GwyhNode).metrics()).toMatchObject({ groupEventsLost: 0, groupEventsPending: 0 });
  });

  it('limit concurrency, and are awaited by settle()', async () => {
    const log = [];
    const work = async id => {
      log.push(`begin ${id}`);
      await pause(5);
      log.push(`end ${id}`);
    };
    const { emit } = await start(1, [['h', 'a', { queue: 'g' }, work]], { concurrency: 1 });
    await emit('a', [1, 2]);
    expect(log).toEqual(['begin 1', 'end 1', 'begin 2', 'end 2']);
  });

  it('route by the pattern of emit(), whatever the serializer makes of it', async () => {
    const serializer = { serialize: ({ pattern, data }) => ({ pattern: `v1.${pattern}`, data: [data] }) };
    const deserializer = { deserialize: async ({ pattern, data }) => ({ pattern: pattern.slice(3), data: data[0] }) };
    const { emit, dataOf } = await start(2, [['h', 'a', { queue: 'g' }]], { serializer, deserializer });
    await emit('a', [1]);
    expect(dataOf('h')).toEqual([1]);
  });

  it.skipIf(!HAS_HOOKS)('run the processing hooks', async () => {
    const { emit, apps } = await start(1, [['h', 'a', { queue: 'g' }]]);
    const hook = vi.fn<() => void>();
    apps[1].get(GwyhServer).setOnProcessingEndHook(hook);
    await emit('a', [1]);
    expect(hook).toHaveBeenCalledOnce();
  });

  it('drain before onModuleDestroy', async () => {
    const log = [];
    const work = id => pause(20).then(() => log.push(id));
    const providers = [{ provide: 'database', useValue: { onModuleDestroy: () => log.push('destroyed') } }];
    const { cluster, apps, emit } = await start(1, [['h', 'a', { queue: 'g' }, work]], { providers, concurrency: 1 });
    await emit('a', [1]);
    for (const id of [2, 3]) apps[0].get(GwyhClientProxy).emit('a', id);
    await cluster.stop(apps[1]);
    expect(log).toEqual([1, 2, 3, 'destroyed']);
    expect(apps[0].get(GwyhNode).metrics()).toMatchObject({ groupEventsLost: 0, groupEventsPending: 0 });
  });

  it('get the events of a standalone client that closes at once', async () => {
    const { cluster, dataOf } = await start(2, [['h', 'a', { queue: 'g' }]]);
    const client = new GwyhClientProxy({ logger: new MemoryLogger() });
    client.emit('a', 1);
    await cluster.network.until(client.close());
    expect(dataOf('h')).toEqual([1]);
  });
});

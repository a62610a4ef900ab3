import { setTimeout as pause } from 'node:timers/promises';
import { APP_GUARD, NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern, RpcException } from '@nestjs/microservices';
import { finalize, firstValueFrom, lastValueFrom, NEVER, of, range, startWith, toArray } from 'rxjs';
import { describe, expect, it } from 'vitest';
import {
  GwyhClientProxy,
  GwyhEventsOnlyError,
  GwyhMemberLostError,
  GwyhModule,
  GwyhNode,
  GwyhNoHandlerError,
  GwyhRecord,
  GwyhRemoteError,
  GwyhServer,
  GwyhTimeoutError,
} from '../../../../../lib/index.js';
import { handler, HAS_HOOKS, moduleOf, startCluster } from '../../applications.js';
import { MemoryLogger } from '../../memory-logger.js';

const all = values => lastValueFrom(values.pipe(toArray()));

/** Application 0 only calls. The others serve 'ask' with `run(index, data, context)`. */
async function start(servers, run, { extend = _index => ({}), ...options } = {}) {
  const logger = new MemoryLogger();
  const cluster = await startCluster(servers + 1, index => {
    const own = { requests: true, logger, zone: `z${index}`, tags: { index: `${index}` }, ...options };
    const controllers = index === 0 ? [] : [handler(MessagePattern('ask'), (...args) => run(index, ...args))];
    const module = moduleOf({ imports: [GwyhModule.forRoot(own)], controllers, ...extend(index) });
    return NestFactory.createApplicationContext(module, { logger: false, abortOnError: false });
  });
  return { cluster, apps: cluster.apps, client: cluster.apps[0].get(GwyhClientProxy), logger };
}

describe('send()', () => {
  it('balances, and prefers its own zone', async () => {
    const { client, apps } = await start(3, index => index);
    const answers = await Promise.all(Array.from({ length: 30 }, () => firstValueFrom(client.send('ask'))));
    expect(new Set(answers)).toEqual(new Set([1, 2, 3]));
    expect(await all(apps[2].get(GwyhClientProxy).send('ask'))).toEqual([2]);
  });

  it('narrows by zone, tag and member', async () => {
    const { client, apps } = await start(3, index => index);
    for (const args of [
      [0, { zones: ['z2'] }],
      [0, { tags: { index: '2' } }],
      [0, { member: apps[2].get(GwyhNode).id }],
      [new GwyhRecord(0, {}, ['z2'])],
    ]) {
      expect(await all(client.send('ask', ...args))).toEqual([2]);
      expect(await all(client.sendAll('ask', ...args))).toMatchObject([{ value: 2 }]);
    }
  });

  it('works in a startup hook, before the node has started', async () => {
    const providers = [{ provide: 'answer', inject: [GwyhClientProxy], useFactory: client => all(client.send('ask')) }];
    const { cluster } = await start(1, index => index, { extend: index => (index === 2 ? { providers } : {}) });
    expect((await cluster.add()).get('answer')).toEqual([1]);
  });

  it('has distinct errors for no handler, a timeout and a lost member', async () => {
    const signals = [];
    const { client, cluster, apps } = await start(1, (_, __, context) => (signals.push(context.getSignal()), NEVER), {
      gracePeriodMs: 0,
    });
    const ask = (...args) => cluster.network.until(all(client.send(...args)));
    await expect(ask('other')).rejects.toThrow(GwyhNoHandlerError);
    await expect(ask('ask', 0, { timeoutMs: 50 })).rejects.toThrow(GwyhTimeoutError);
    const lost = all(client.send('ask')).catch(error => error);
    await cluster.settle();
    expect(signals.map(signal => signal.aborted)).toEqual([true, false]);
    cluster.partition([apps[1]]);
    await cluster.network.run(25_000);
    expect(await lost).toBeInstanceOf(GwyhMemberLostError);
  });

  it("unsubscribes from the handler's stream when the caller does", async () => {
    let ended = 0;
    const { client, cluster } = await start(1, () =>
      NEVER.pipe(
        startWith(1),
        finalize(() => ended++),
      ),
    );
    await firstValueFrom(client.send('ask'));
    await cluster.settle();
    expect(ended).toBe(1);
  });

  it('keeps a stream in order under loss and reordering', async () => {
    const { client, cluster } = await start(1, () => range(5_000));
    cluster.network.conditions = () => ({ loss: 0.1, jitterMs: 5 });
    expect(await cluster.network.until(all(client.send('ask')))).toEqual(await all(range(5_000)));
  });

  it.each([
    [() => ({ f() {} }), 'function'],
    [() => of(1, Symbol('s'), 3), 'symbol'],
    [() => 'x'.repeat(2_000_000), 'maxMessageBytes'],
  ])('reports a reply that cannot be sent on both sides (%#)', async (run, text) => {
    const { client, logger } = await start(1, run, { payloads: 'strict' });
    await expect(all(client.send('ask'))).rejects.toMatchObject({
      name: 'GwyhRemoteError',
      message: expect.stringContaining(text),
    });
    expect(logger.of('error')).toEqual([expect.stringContaining(text)]);
  });

  it.runIf(HAS_HOOKS)('runs serializers and processing hooks', async () => {
    const calls = [];
    const { client, apps } = await start(
      1,
      (_, data, context) => (calls.push('handler'), [data, context.getHeaders()]),
      {
        serializer: { serialize: async packet => ({ ...packet, data: `${packet.data}b` }) },
        deserializer: { deserialize: async packet => ({ ...packet, data: `${packet.data}c`, metadata: { k: 'v' } }) },
      },
    );
    const server = apps[1].get(GwyhServer);
    server.setOnProcessingStartHook((_id, _context, done) => (calls.push('start'), done()));
    server.setOnProcessingEndHook(() => calls.push('end'));
    client.send('ask', 'cancelled while serializing').subscribe().unsubscribe();
    expect(await firstValueFrom(client.send('ask', 'a'))).toEqual(['abc', { k: 'v' }]);
    expect(calls).toEqual(['start', 'handler', 'end']);
  });

  it('keeps an event handler of the same pattern apart', async () => {
    const calls = [];
    const controllers = [MessagePattern, EventPattern].map((on, i) =>
      handler(on('ask'), data => calls.push([i, data])),
    );
    const { client, cluster } = await start(0, undefined, { deliverToSelf: true, extend: () => ({ controllers }) });
    await all(client.send('ask', 'request'));
    client.emit('ask', 'event');
    await cluster.settle();
    expect(calls).toEqual([
      [0, 'request'],
      [1, 'event'],
    ]);
  });
});

describe.each(['send', 'sendAll'])('%s() refuses', method => {
  it('to run without the option', async () => {
    const { client } = await start(0, undefined, { requests: false });
    await expect(all(client[method]('ask'))).rejects.toThrow(GwyhEventsOnlyError);
  });

  it.each([
    [[null], 'the pattern must be'],
    [['ask', Symbol('s')], 'Cannot send "ask"'],
    [['ask', 1, { zone: 'a' }], 'Did you mean "zones"'],
    [['ask', 1, 500], 'timeoutMs'],
    [['ask', 1, { timeoutMs: -1 }], 'timeoutMs'],
  ])('%j', async (args, message) => {
    const { client } = await start(0, undefined, { payloads: 'strict' });
    await expect(all(client[method](...args))).rejects.toThrow(message);
  });
});

it('sendAll() accounts for every serving member', async () => {
  const replies = [
    () => of('first', 'last'),
    () => undefined,
    () => Promise.reject(new RpcException('no')),
    () => NEVER,
  ];
  const { apps } = await start(4, index => replies[index - 1]());
  const client = apps[1].get(GwyhClientProxy);
  const results = await all(client.sendAll('ask', 0, { timeoutMs: 100 }));
  expect(Object.fromEntries(results.map(({ member, ...rest }) => [member.zone, rest]))).toStrictEqual({
    z1: { value: 'last' },
    z2: { value: undefined },
    z3: { error: { status: 'error', message: 'no' } },
    z4: { error: expect.any(GwyhTimeoutError) },
  });
  expect(await all(client.sendAll('ask', 0, { zones: ['z1'], includeSelf: false }))).toEqual([]);
});

it('global guards need a decision before requests are served', async () => {
  const providers = [{ provide: APP_GUARD, useValue: { canActivate: () => false } }];
  const extend = () => ({ providers });
  await expect(start(1, () => 1, { extend })).rejects.toThrow(/inheritAppConfig.*: ask\./);
  const { client } = await start(1, () => 1, { extend, inheritAppConfig: true });
  await expect(all(client.send('ask'))).rejects.toMatchObject({ message: 'Forbidden resource' });
});

describe('shutdown', () => {
  it('fails no request in a rolling restart, and runs none on destroyed providers', async () => {
    const destroyed = new Set();
    const extend = index => ({
      providers: [{ provide: 'db', useValue: { onModuleDestroy: () => destroyed.add(index) } }],
    });
    const { client, cluster, apps } = await start(
      2,
      index => pause(10).then(() => (destroyed.has(index) ? 'late' : 'ok')),
      { extend },
    );
    const answers = [];
    const load = setInterval(() => answers.push(firstValueFrom(client.send('ask')).catch(String)), 2);
    for (const old of apps.slice(1)) {
      await cluster.add();
      await cluster.network.until(apps.at(-1).get(GwyhNode).ready());
      await pause(50);
      await cluster.stop(old);
    }
    clearInterval(load);
    expect(new Set(await Promise.all(answers))).toEqual(new Set(['ok']));
    expect(destroyed).toEqual(new Set([1, 2]));
  });

  it('fails an endless stream after the grace period', async () => {
    const { client, cluster, apps } = await start(1, () => NEVER.pipe(startWith(1)), { gracePeriodMs: 20 });
    const outcome = all(client.send('ask')).catch(error => error);
    await cluster.settle();
    await cluster.stop(apps[1]);
    expect(await outcome).toBeInstanceOf(GwyhRemoteError);
  });
});

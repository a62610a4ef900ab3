import { AsyncLocalStorage } from 'node:async_hooks';
import { Module } from '@nestjs/common';
import { ClientProxy } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { firstValueFrom, lastValueFrom, map, materialize, NEVER, of, toArray } from 'rxjs';
import { describe, expect, it, vi } from 'vitest';
import { GwyhClientProxy, GwyhModule, GwyhRecordBuilder } from '../../../../lib/index.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';
import { startPair, throwing } from '../servers.js';

const HAS_DISPATCH_HOOK = 'setOnDispatchHook' in ClientProxy.prototype;

const echo = server => server.addHandler('a', (data, context) => [data, context.getHeaders(), context.getKey()]);
const errorOf = call => lastValueFrom(call).catch(error => error);

describe('a client for one service', () => {
  it('shares the node, the status and the events of its client', async () => {
    const cluster = new NodeCluster();
    const node = cluster.create();
    const shop = new GwyhClientProxy(node).forService('shop');
    const onUp = vi.fn<(...args) => unknown>();
    shop.on('up', onUp);
    await shop.connect();
    expect(await firstValueFrom(shop.status)).toBe('listening');
    await cluster.add(1);
    expect([shop.unwrap() === node, onUp.mock.calls.length]).toEqual([true, 1]);
  });

  it('gives requests its timeout, unless they have their own', async () => {
    const { cluster, client } = await startPair(server => server.addHandler('a', () => NEVER));
    const shop = client.forService('shop', { timeoutMs: 100 });
    expect((await cluster.outcome(errorOf(shop.send('a')))).message).toContain('100 ms');
    expect((await cluster.outcome(errorOf(shop.send('a', 1, { timeoutMs: 70 })))).message).toContain('70 ms');
  });

  it.runIf(HAS_DISPATCH_HOOK)("adds the metadata of both hooks below a record's headers", async () => {
    const { cluster, client } = await startPair(echo);
    const shop = client.forService('shop');
    client.setOnDispatchHook(packet => (packet.metadata = { a: 'client', b: 'client', c: 'client' }));
    shop.setOnDispatchHook(packet => (packet.metadata = { b: 'shop', c: 'shop' }));
    const record = new GwyhRecordBuilder(1).setHeaders({ c: 'record' }).build();
    for (const [data, c] of [
      [record, 'record'],
      [1, 'shop'],
    ])
      expect(await cluster.outcome(lastValueFrom(shop.send('a', data)))).toEqual([
        1,
        { a: 'client', b: 'shop', c },
        null,
      ]);
  });

  it.runIf(HAS_DISPATCH_HOOK)("keeps a record's ordering key when its hook adds metadata", async () => {
    const keys = [];
    const { cluster, client } = await startPair(server =>
      server.addHandler('a', (_, context) => keys.push(context.getKey()), true),
    );
    const shop = client.forService('shop', { confirm: true });
    shop.setOnDispatchHook(packet => (packet.metadata = { tenant: '1' }));
    await cluster.outcome(lastValueFrom(shop.emit('a', new GwyhRecordBuilder(1).setKey('order-7').build())));
    expect(keys).toEqual(['order-7']);
  });
});

it.each([
  ['a missing key', client => client.emit('a', new GwyhRecordBuilder(1).setKey(undefined).build()), /key/],
  ['a large buffer as its pattern', client => client.emit(Buffer.alloc(1_025)), /Binary data is no pattern/],
  ['no pattern, for a service', client => client.forService('shop').emit(undefined), /the pattern must be/],
  ['a list as its options, for a service', client => client.forService('shop').send('a', 1, [1]), /options/],
  ['null as its options', client => client.send('a', 1, null), /use \{ timeoutMs/],
])('a call with %s fails through its Observable', async (_, call, message) => {
  const client = new GwyhClientProxy(new NodeCluster().create(), { requests: true });
  expect((await errorOf(call(client))).message).toMatch(message);
});

describe('a request with an async serializer', () => {
  const client = { serializer: { serialize: async packet => ({ ...packet, data: packet.data + 1 }) } };

  it('keeps its headers and its key', async () => {
    const lab = await startPair(echo, { client });
    const record = new GwyhRecordBuilder(1).setHeaders({ by: 'me' }).setKey(7).build();
    expect(await lab.cluster.outcome(lastValueFrom(lab.client.send('a', record)))).toEqual([2, { by: 'me' }, '7']);
  });

  it.each(['send', 'sendAll'])('is not sent, or is cancelled, when the caller of %s() unsubscribes', async method => {
    const signals = [];
    const handler = (_, context) => signals.push(context.getSignal()) && NEVER;
    const lab = await startPair(server => server.addHandler('a', handler), { client });
    lab.client[method]('a', 1).subscribe().unsubscribe();
    const subscription = lab.client[method]('a', 1).subscribe();
    await lab.cluster.network.run(100);
    subscription.unsubscribe();
    await lab.cluster.network.run(100);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
  });
});

describe('registered clients', () => {
  class Options {
    createClientOptions = () => ({ service: 'shop' });
  }

  @Module({
    providers: [{ provide: Options, useValue: { createClientOptions: () => ({ service: 'blog' }) } }],
    exports: [Options],
  })
  class OptionsModule {}

  async function serviceOf(registration) {
    const client = new GwyhClientProxy(new NodeCluster().create());
    const forService = vi.spyOn(client, 'forService');
    const shared = { provide: GwyhClientProxy, useValue: client };
    const imports = [{ module: class {}, providers: [shared], exports: [shared] }, OptionsModule];
    const clients = GwyhModule.registerClientsAsync([{ name: 'client', imports, ...registration }]);
    const registered = (await Test.createTestingModule({ imports: [clients] }).compile()).get('client');
    expect(forService).toHaveReturnedWith(registered);
    return forService.mock.lastCall[0];
  }

  it.each([
    ['useClass', { useClass: Options }, 'shop'],
    ['useExisting', { useExisting: Options }, 'blog'],
    ['useExisting before useClass', { useExisting: Options, useClass: Options }, 'blog'],
    ['useFactory before both', { useFactory: () => ({ service: 'mail' }), useExisting: Options }, 'mail'],
  ])('take their options from %s', async (_, registration, service) => {
    expect(await serviceOf(registration)).toBe(service);
  });

  it('need a list, and a class that creates options', async () => {
    expect(() => GwyhModule.registerClients({ name: 'client' })).toThrow('use [{ name, service }]');
    await expect(serviceOf({ useClass: class {} })).rejects.toThrow('needs a method createClientOptions()');
  });
});

it.each([
  ['send()', client => client.send('prices'), ['N', 'N', 'C']],
  ['a send() that fails', client => client.send('broken'), ['E']],
  ['a send() that times out', client => client.send('silent', 1, { timeoutMs: 100 }), ['E']],
  ['sendAll()', client => client.sendAll('prices'), ['N', 'C']],
  ["a service client's send()", client => client.forService('shop').send('prices'), ['N', 'N', 'C']],
])('%s notifies each subscriber in its own async context', async (_, call, kinds) => {
  const { cluster, client } = await startPair(server => {
    server.addHandler('prices', () => of(1, 2));
    server.addHandler('broken', throwing(new Error('down')));
    server.addHandler('silent', () => NEVER);
  });
  const tenants = new AsyncLocalStorage();
  const seen = call(client).pipe(
    materialize(),
    map(({ kind }) => `${kind} ${tenants.getStore()}`),
    toArray(),
  );
  const results = ['a', 'b'].map(tenant => tenants.run(tenant, () => lastValueFrom(seen)));
  expect(await cluster.outcome(Promise.all(results))).toEqual(
    ['a', 'b'].map(tenant => kinds.map(kind => `${kind} ${tenant}`)),
  );
  tenants.disable();
});

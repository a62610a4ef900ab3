import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { GwyhModule, GwyhRecordBuilder, OnGwyhUndelivered } from '../../../lib/index.js';
import { handler, moduleOf, startCluster } from '../../unit/nest/applications.js';
import { importExamples } from './import-examples.js';

const GUIDE = 'docs/guides/migrating.md';
const GROUPS = ['billing', 'mail'];
const KEYS = ['a', 'b', 'c', 'd', 'e'];

const guide = await importExamples(GUIDE);
const consumers = {
  billing: guide,
  mail: await importExamples(GUIDE, text => text.replaceAll("'billing'", "'mail'")),
};

/** Gives the guide's empty handler a body, and keeps its decorators. */
function implement({ BillingController: { prototype } }, body) {
  for (const key of Reflect.getMetadataKeys(prototype.book))
    Reflect.defineMetadata(key, Reflect.getMetadata(key, prototype.book), body);
  prototype.book = body;
}

/** The guide's three services, of which only "orders" runs at first. Handlers throw twice for every third state. */
async function startShop(seed) {
  const handled = { billing: [], mail: [] };
  const emitted = [];
  const undelivered = [];
  const failures = new Map();
  for (const group of GROUPS) {
    implement(consumers[group], async order => {
      const name = `${group} ${order.id} ${order.state}`;
      const count = failures.get(name) ?? 0;
      if (order.state % 3 === 0 && count < 2) {
        failures.set(name, count + 1);
        throw new Error('The database is busy.');
      }
      handled[group].push(order);
    });
  }
  class DeadLetters {
    @OnGwyhUndelivered()
    store(event) {
      undelivered.push(event);
    }
  }

  let starting = 'orders';
  const create = () => {
    const imports = [starting === 'orders' ? guide.OrdersModule : consumers[starting].BillingModule];
    const module = moduleOf({ imports, providers: [DeadLetters] });
    return starting === 'orders' ? NestFactory.create(module, { logger: false }) : guide.bootstrap(module);
  };
  const cluster = await startCluster(1, create, { seed, conditions: { loss: 0.02 } });
  const { network } = cluster;
  const apps = { orders: cluster.apps[0] };
  return {
    handled,
    emitted,
    undelivered,
    failures,
    pass: ms => network.run(ms),
    async start(...services) {
      for (starting of services) apps[starting] = await network.until(cluster.add());
    },
    async stop(...services) {
      for (const service of services) await network.until(cluster.stop(apps[service]));
    },
    /** Emits the next three states of each key. */
    async emit() {
      for (let i = 0; i < 3 * KEYS.length; i++) {
        const order = { id: KEYS[i % KEYS.length], state: Math.floor(emitted.length / KEYS.length) };
        emitted.push(order);
        apps.orders.get(guide.Orders).changed(order);
        await network.run(5);
      }
    },
  };
}

/** The sort is stable, so it keeps the order within a key. */
const byKey = orders => orders.toSorted((a, b) => a.id.localeCompare(b.id));

describe("the Kafka guide's services", () => {
  it.each([1, 2])('give both groups each event once and in order, through restarts (seed %i)', async seed => {
    const shop = await startShop(seed);
    await shop.start(...GROUPS);
    await shop.emit();

    // A deploy: each service restarts while events are being retried.
    for (const service of [...GROUPS, 'orders']) {
      await shop.stop(service);
      if (service !== 'orders') await shop.emit();
      await shop.start(service);
      if (service !== 'orders') await shop.emit();
    }
    await shop.pass(30_000);

    // All three are down. The producer returns first, and no instance remembers the groups.
    await shop.emit();
    await shop.stop('orders');
    await shop.pass(10_000);
    await shop.stop(...GROUPS);
    await shop.start('orders');
    await shop.emit();
    await shop.pass(120_000);
    await shop.start('billing');
    await shop.emit();
    await shop.pass(60_000);
    await shop.start('mail');
    await shop.pass(30_000);

    expect(shop.undelivered).toEqual([]);
    for (const group of GROUPS) expect(byKey(shop.handled[group])).toEqual(byKey(shop.emitted));
    expect([shop.emitted.length, shop.failures.size]).toEqual([120, 80]);
  });

  it('report each event that is given up because all three stop at once', async () => {
    const shop = await startShop(1);
    await shop.start(...GROUPS);
    await shop.pass(2_000);
    await shop.emit();
    await shop.stop(...GROUPS, 'orders');

    expect(shop.undelivered.length).toBeGreaterThan(0);
    for (const group of GROUPS) {
      const givenUp = shop.undelivered.filter(event => event.group === group).map(({ data }) => data);
      expect(byKey([...shop.handled[group], ...givenUp])).toEqual(byKey(shop.emitted));
    }
  });
});

describe('a dead-letter topic without a consumer', () => {
  it.each([
    ['drops its events', {}, []],
    ['reports its events if a group is expected', { archive: ['order.changed.dlq'] }, ['noMember']],
  ])('%s', async (_title, expectedGroups, expected) => {
    const reasons = [];
    class DeadLetters {
      @OnGwyhUndelivered()
      store({ reason }) {
        reasons.push(reason);
      }
    }
    const imports = [GwyhModule.forRoot({ queue: 'billing', expectedGroups })];
    const { apps, network } = await startCluster(2, moduleOf({ imports, providers: [guide.TopicClient, DeadLetters] }));
    await network.until(
      lastValueFrom(apps[0].get(guide.TopicClient).emit('order.changed.dlq', { key: 'a', value: 'b' })),
    );
    await network.run(60_000);
    expect(reasons).toEqual(expected);
  });
});

describe("the Kafka guide's client", () => {
  class OrderPaid {
    toString() {
      return '{"id":1}';
    }
  }
  const HASH = expect.stringMatching(/^[0-9a-f]{64}$/);
  /** What is emitted, and the data, key and headers that a handler gets. */
  const MESSAGES = [
    [{ id: 1, at: new Date(0) }, { id: 1, at: '1970-01-01T00:00:00.000Z' }, undefined, {}],
    [JSON.stringify([1]), [1], undefined, {}],
    ['{not JSON', '{not JSON', undefined, {}],
    [new OrderPaid(), { id: 1 }, undefined, {}],
    [{ key: undefined, value: { id: 1 } }, { id: 1 }, undefined, {}],
    [{ key: null, value: Buffer.from('{"id":1}') }, { id: 1 }, undefined, {}],
    [{ key: 0, value: null }, null, '0', {}],
    [{ key: Buffer.from('é'), value: Buffer.of(0, 255) }, Buffer.of(0, 255), 'é', {}],
    [{ key: { id: 1 }, value: 'a' }, 'a', '{"id":1}', {}],
    [{ key: 'x'.repeat(127), value: 'a' }, 'a', 'x'.repeat(127), {}],
    [{ key: 'é'.repeat(64), value: 'a' }, 'a', HASH, {}],
    [new GwyhRecordBuilder('[1]').setKey('k').build(), '[1]', 'k', {}],
    [{ key: '', value: 'a' }, 'a', HASH, {}],
    [{ value: 'a', headers: { a: 'a', b: Buffer.from('b'), c: undefined } }, 'a', undefined, { a: 'a', b: 'b' }],
  ];

  it("converts values, keys and headers of events and requests as Nest's Kafka transport does", async () => {
    const events = [];
    const controllers = [
      handler(EventPattern('topic'), (data, context) => events.push([data, context.getKey(), context.getHeaders()])),
      handler(MessagePattern('echo'), (data, context) => [data, context.getKey()]),
    ];
    const imports = [GwyhModule.forRoot({ queue: 'all', requests: true })];
    const { apps, network } = await startCluster(2, moduleOf({ imports, controllers, providers: [guide.TopicClient] }));
    const client = apps[0].get(guide.TopicClient);
    for (const [message] of MESSAGES) {
      client.emit('topic', message);
      await network.run(100);
    }
    expect(events).toEqual(MESSAGES.map(([, ...received]) => received));
    const reply = lastValueFrom(client.send('echo', { key: 7, value: '{"id":1}' }));
    expect(await network.until(reply)).toEqual([{ id: 1 }, '7']);
  });
});

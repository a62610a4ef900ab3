import { Controller, Inject } from '@nestjs/common';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { lastValueFrom } from 'rxjs';
import { Server } from 'socket.io';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { GwyhPubSub } from '../../../lib/adapters/graphql/index.js';
import { createAdapter } from '../../../lib/adapters/socket.io/index.js';
import { GwyhCache, GwyhCached, GwyhCacheModule, GwyhInvalidates } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule, GwyhNode } from '../../../lib/index.js';
import { internalsOf } from '../../../lib/runtime/node-internals.js';
import { createTestCluster } from '../../../lib/testing/index.js';

const BYTES = new Uint8Array(1);
let price = 0;
let seen = [];

@Controller()
class Prices {
  constructor(@Inject(GwyhCache) readonly cache) {}

  @GwyhCached({ key: 'price' })
  async find() {
    return price;
  }

  @GwyhCached({ key: 'list', tags: ['prices'] })
  async list() {
    return price;
  }

  @GwyhInvalidates({ keys: ['price'], tags: ['prices'] })
  async change(work) {
    price++;
    await work();
  }

  @GwyhInvalidates({ keys: keys => keys, keysOf: result => [result] })
  async changeKeys(_keys, work) {
    await work();
  }

  read = async () => {
    seen.push(...(await Promise.all([this.find(), this.list()])));
  };

  @EventPattern('changed')
  onEvent() {
    return this.read();
  }

  @EventPattern('job', { queue: 'workers' })
  onJob() {
    return this.read();
  }

  @MessagePattern('check')
  async onRequest() {
    await this.read();
    return true;
  }
}

/** Like an ORM, it runs hooks after the commit. */
class Database {
  async transaction(work, { afterCommit } = {}) {
    await work();
    await afterCommit?.();
  }
}

let cluster, writer, others;

beforeAll(async () => {
  const imports = [
    GwyhModule.forRoot({ requests: true, service: 'shop' }),
    GwyhCacheModule.forRoot({ transactions: [Database], commitLagMs: 0 }),
  ];
  cluster = await createTestCluster(3, () =>
    Test.createTestingModule({ imports, controllers: [Prices], providers: [Database] }).compile(),
  );
  [writer, ...others] = cluster.apps.map(app => {
    const [node, prices] = [app.get(GwyhNode), app.get(Prices)];
    const pubSub = new GwyhPubSub(node);
    const io = new Server({ adapter: createAdapter(node) });
    io.on('changed', prices.read);
    void pubSub.subscribe('changed', prices.read);
    node.channel('news').onBroadcast(prices.read);
    node.serve('read', () => prices.read().then(() => BYTES));
    return { node, prices, pubSub, io, client: app.get(GwyhClientProxy), db: app.get(Database) };
  });
  await cluster.settle();
});

afterAll(() => cluster.close());

async function warm() {
  await Promise.all([writer, ...others].map(({ prices }) => prices.read()));
  expect(others.map(({ prices }) => prices.cache.has('price'))).toEqual([true, true]);
  seen = [];
}

beforeEach(async () => {
  await cluster.settle();
  await warm();
});

const emit = () => lastValueFrom(writer.client.emit('changed', 1));

const countSent = () => internalsOf(writer.node).readCacheStatus()[0].invalidationsSent;

/** How many invalidations one call of a write method sends. */
async function costOf(work, keys = ['a']) {
  const before = countSent();
  await writer.prices.changeKeys(keys, work);
  return countSent() - before;
}

const WAYS = Object.entries({
  'emit()': emit,
  'send()': () => lastValueFrom(writer.client.send('check', 1, { member: others[0].node.id })),
  'sendAll()': () => lastValueFrom(writer.client.sendAll('check', 1)),
  'an event for a queue group': () => Promise.all([1, 2, 3].map(i => lastValueFrom(writer.client.emit('job', i)))),
  "a service client's emit()": () => lastValueFrom(writer.client.forService('shop').emit('changed', 1)),
  "a service client's send()": () => lastValueFrom(writer.client.forService('shop').send('check', 1)),
  'request()': () => writer.node.request('read', BYTES, { member: others[0].node.id }),
  'sendTo()': () => writer.node.sendTo(others[0].node.id, 'read', BYTES),
  'a channel': () => writer.node.channel('news').broadcast(BYTES),
  "GraphQL's publish()": () => writer.pubSub.publish('changed', 1),
  'socket.io': () => writer.io.serverSideEmit('changed'),
});

// The database of these tests shows each write at once, as after a commit that the cache has not seen yet.
describe.each([
  ['without a transaction', work => writer.prices.change(work)],
  ['within a transaction', work => writer.prices.cache.transaction(() => writer.prices.change(work))],
  ['around a transaction', work => writer.prices.change(() => writer.prices.cache.transaction(work))],
  ['around another write method', work => writer.prices.change(() => writer.prices.changeKeys(['x'], work))],
])('a write method %s', (_place, change) => {
  it.each(WAYS)('invalidates before %s', async (_way, send) => {
    await change(async () => {
      await send();
      await cluster.settle();
    });
    expect(new Set(seen)).toEqual(new Set([price]));
  });
});

it.each(['write', 'end', 'fail'])("a write method invalidates before a request's %s()", async method => {
  let finish;
  const finishing = new Promise(resolve => (finish = resolve));
  writer.node.serve(method, request =>
    writer.prices.change(() => {
      request[method](BYTES);
      return finishing;
    }),
  );
  const [{ status }] = await Promise.allSettled([others[0].node.request(method, BYTES)]);
  expect(status).toBe(method === 'fail' ? 'rejected' : 'fulfilled');
  await others[0].prices.read();
  finish();
  expect(seen).toEqual([price, price]);
});

it('a write after a message is invalidated before the next message, and at the end', async () => {
  await writer.prices.change(async () => {
    await emit();
    await cluster.settle();
    price++;
    seen = [];
    await emit();
    await cluster.settle();
    expect(new Set(seen)).toEqual(new Set([price]));
    price++;
  });
  await cluster.settle();
  expect(await others[0].prices.find()).toBe(price);
});

it('a message that is sent just as the method ends follows an invalidation', async () => {
  const stale = [];
  for (let ticks = 0; ticks < 12; ticks++) {
    await warm();
    const sendLater = async () => {
      for (let i = 0; i < ticks; i++) await undefined;
      void emit();
      if (writer.prices.cache.stats().entries > 0) stale.push(ticks);
    };
    await writer.prices.change(() => void sendLater());
    await cluster.settle();
  }
  expect(stale).toEqual([]);
});

describe('the cost of a write method', () => {
  it("is one invalidation if it sends nothing, or only the cache's own messages", async () => {
    expect(await costOf(() => undefined)).toBe(1);
    expect(await costOf(() => writer.prices.cache.invalidate('b', { confirm: true }))).toBe(2);
  });

  it('is one more for messages that leave together', async () => {
    expect(await costOf(() => Promise.all([emit(), emit(), writer.pubSub.publish('changed', 1)]), ['a', 'a'])).toBe(2);
  });

  it('does not depend on the messages of other code, or on those after its end', async () => {
    const emitting = Promise.resolve().then(emit);
    expect(await costOf(() => emitting)).toBe(1);
    let later;
    await costOf(() => void (later = cluster.settle().then(emit)));
    expect(await costOf(() => later)).toBe(1);
  });

  it.each([
    [16, 700, 700],
    [1_000, 10, 10],
    [1_000, 30, 11],
  ])('is bounded: with %i keys and %i messages in turn, %i are preceded', async (keyCount, messages, preceded) => {
    const keys = Array.from({ length: keyCount }, (_, i) => `key:${i}`);
    const channel = writer.node.channel('unheard');
    const sendAll = async () => {
      for (let i = 0; i < messages; i++) await channel.broadcast(BYTES);
    };
    expect(await costOf(sendAll, keys)).toBe((preceded + 1) * keyCount);
  });
});

const nothing = async () => {};
const importRows = () =>
  writer.db.transaction(async () => {
    for (let row = 0; row < 20; row++) await emit();
  });

describe("an ORM's transaction", () => {
  it('sends the invalidations before each message, unless only the result names them', async () => {
    expect([await costOf(importRows), await costOf(importRows, [])]).toEqual([21, 0]);
  });

  it('invalidates before each message, which may follow a write on another connection', async () => {
    await writer.prices.change(() =>
      writer.db.transaction(async () => {
        for (let i = 0; i < 3; i++) await lastValueFrom(writer.client.send('check', 1));
        for (let row = 0; row < 6; row++) {
          await warm();
          price++;
          await emit();
          await cluster.settle();
          expect(new Set(seen.splice(0))).toEqual(new Set([price]));
        }
      }),
    );
  });

  it.each([
    ['from a hook after its commit', (db, send) => db.transaction(nothing, { afterCommit: send })],
    ['after its end', (db, send) => db.transaction(nothing).then(send)],
    [
      'after an inner one, which may be independent',
      (db, send) => db.transaction(() => db.transaction(nothing).then(send)),
    ],
  ])('invalidates before a message %s', async (_when, run) => {
    await writer.prices.change(() => run(writer.db, () => emit().then(() => cluster.settle())));
    expect(new Set(seen)).toEqual(new Set([price]));
  });
});

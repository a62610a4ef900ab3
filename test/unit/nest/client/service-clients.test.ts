import { Inject, Logger, Module } from '@nestjs/common';
import { MessagePattern, RpcException } from '@nestjs/microservices';
import { lastValueFrom, toArray } from 'rxjs';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  GwyhClientProxy,
  GwyhClientsModule,
  GwyhDeliveryError,
  GwyhModule,
  GwyhRecord,
  GwyhServer,
  OnGwyhUndelivered,
} from '../../../../lib/index.js';
import { handler, moduleOf, startCluster } from '../applications.js';
import { numbers } from '../../../simulation/groups/servers.js';
import {
  createAppCluster,
  on,
  outcomeOf,
  separate,
  settle,
  startApp,
} from '../../../simulation/delivery/applications.js';

const GROUP = { queue: 'workers' };
const KINDS = [GROUP, { queue: false }];
let cluster, shop, seen;

const record = data => void seen.push(data);
const fail = () => Promise.reject(new Error('broken'));
const confirm = (pattern, data?, timeoutMs = 8_000) =>
  settle(cluster, outcomeOf(shop.client.forService('billing', { confirm: true, timeoutMs }).emit(pattern, data)));

async function join(...args) {
  const instance = await startApp(cluster, ...args);
  await cluster.pass(1_000);
  return instance;
}

beforeEach(async () => {
  cluster = createAppCluster();
  shop = await startApp(cluster, 'shop');
  seen = [];
});

describe('a client for one service', () => {
  it('asks only that service, while an unbound request warns once', async () => {
    for (const name of ['billing', 'billing', 'mail']) await join(name, [handler(MessagePattern('who'), () => name)]);
    const ask = client => settle(cluster, Promise.all(numbers(6).map(() => lastValueFrom(client.send('who', {})))));
    const billing = shop.client.forService('billing');
    expect(await ask(billing)).toEqual(Array(6).fill('billing'));
    expect(await settle(cluster, lastValueFrom(billing.sendAll('who').pipe(toArray())))).toMatchObject([
      { value: 'billing' },
      { value: 'billing' },
    ]);
    expect(cluster.warnings).toEqual([]);
    await ask(shop.client);
    expect(cluster.warnings).toEqual([expect.stringMatching(/"who".*"billing", "mail"/)]);
  });

  it('suggests the nearest service', async () => {
    await join('billings', [on('a', GROUP, record)]);
    const client = shop.client.forService('billing', { timeoutMs: '1s' });
    client.emit('a', 1);
    const errors = [await confirm('a'), await settle(cluster, outcomeOf(client.send('a', 1)))];
    expect([...errors.map(String), ...cluster.warnings]).toEqual(
      Array(3).fill(expect.stringContaining('Did you mean "billings"?')),
    );
  });

  it('explains an event for a request handler', async () => {
    await join('billing', [handler(MessagePattern('a'), record)]);
    expect(String(await confirm('a'))).toContain('declare the handler with @EventPattern()');
  });

  it('keeps the order across patterns, sizes and the start of the service', async () => {
    const billing = shop.client.forService('billing');
    billing.emit('unhandled');
    for (const id of numbers(300)) {
      if (id === 20)
        await startApp(cluster, 'billing', [
          on('a', GROUP, data => record(data.id)),
          on('b.*', {}, data => record(data.id)),
        ]);
      billing.emit(id % 3 ? 'a' : `b.${id}`, { id, text: 'x'.repeat(id % 50 ? 0 : 50_000) });
      await cluster.pass(3, 3);
    }
    await cluster.pass(2_000);
    expect(seen).toEqual(numbers(300));
  });

  it('reaches every replica with its first event, before it has joined', async () => {
    for (const id of numbers(5)) await join('billing', [on('a', {}, () => record(id))]);
    shop = await startApp(cluster, 'shop');
    expect(await confirm('a')).toBe('done');
    expect(seen.toSorted()).toEqual(numbers(5));
  });

  it.each(KINDS)('loses nothing while the only replica is replaced: %j', async extras => {
    const old = await join('billing', [on('a', extras, record)]);
    for (const id of numbers(200)) {
      shop.client.forService('billing').emit('a', id);
      if (id === 10) void old.app.close();
      if (id === 150) await startApp(cluster, 'billing', [on('a', extras, record)]);
      await cluster.pass(1, 1);
    }
    await cluster.pass(2_000);
    expect([seen, shop.undelivered]).toEqual([numbers(200), []]);
  });

  it('reports what exceeds the memory limit, and delivers the rest', async () => {
    shop = await join('shop', [], { maxSendQueueBytes: 2 ** 22 });
    for (const id of numbers(50)) shop.client.forService('billing').emit('a', { id, text: 'x'.repeat(100_000) });
    await join('billing', [on('a', GROUP, data => record(data.id))]);
    await cluster.pass(3_000);
    expect(shop.undelivered.map(each => each.reason)).toEqual(Array(9).fill('full'));
    expect([...seen, ...shop.undelivered.map(each => each.data.id)]).toEqual(numbers(50));
  });

  it('honours zones and deserializers, and hides the event from raw listeners', async () => {
    const deserializer = { deserialize: packet => ({ ...packet, data: packet.data + 1 }) };
    await join('billing', [on('a', {}, record), on('b', GROUP, record)], { zone: 'eu', deserializer });
    (await join('billing', [on('a', {}, record)], { zone: 'us' })).node.onBroadcast(record);
    await cluster.pass(500);
    expect([await confirm('a', new GwyhRecord(1, {}, ['eu'])), await confirm('b', 10)]).toEqual(['done', 'done']);
    expect(seen).toEqual([2, 11]);
  });

  it('reaches every server of its own node', async () => {
    shop = await join('billing', [on('a', {}, record)]);
    const server = new GwyhServer(shop.node, {});
    server.addHandler('a', () => cluster.sleep(500).then(() => record(2)), true);
    await new Promise(resolve => server.listen(resolve));
    expect([await confirm('a', 1), seen]).toEqual(['done', [1, 2]]);
  });

  it('comes from a factory, through a shared module', async () => {
    const imports = [moduleOf({ providers: [{ provide: 'NAME', useValue: 'billing' }], exports: ['NAME'] })];
    const clients = [
      { name: 'BILLING', imports, inject: ['NAME'], useFactory: async service => ({ service, confirm: 'true' }) },
    ];
    @Module({ imports: [GwyhModule.registerClientsAsync(clients)], exports: [GwyhClientsModule] })
    class Shared {}
    class Checkout {
      @Inject('BILLING') billing;
    }
    const { app } = await join('shop', [], { imports: [Shared], providers: [Checkout] });
    await join('billing', [on('a', GROUP, fail)]);
    expect(await settle(cluster, outcomeOf(app.get(Checkout).billing.emit('a')))).toBeInstanceOf(GwyhDeliveryError);
  });

  it.each([
    { service: '' },
    { service: undefined },
    { name: undefined },
    { timeoutMs: 0 },
    { confirm: 2 },
    { transport: 0 },
  ])('refuses %o', async option => {
    const start = async () =>
      startApp(cluster, 'shop', [], {
        imports: [GwyhModule.registerClients([{ name: 'A', service: 'a', ...option }])],
      });
    await expect(start()).rejects.toThrow(`Option "${Object.keys(option)[0]}"`);
  });
});

describe('a confirmed event', () => {
  it('names the group and the replica that failed', async () => {
    await join('billing', [on('a', {}, record)]);
    const { node, host } = await join('billing', [on('a', {}, fail), on('a', GROUP, fail)]);
    const error = await confirm('a');
    expect(error.failures).toEqual(
      ['workers', undefined].map(group => ({ group, member: node.id, reason: 'failed', mayHaveRun: true })),
    );
    expect(error.message).toMatch(new RegExp(`may have run.*"workers".*${host}`));
    expect(shop.node.statistics().patterns).toMatchObject([{ pattern: 'a', count: 1, errors: 1 }]);
  });

  it('is withdrawn from the emitter at its timeout', async () => {
    expect(await confirm('a', 1, 500)).toMatchObject({ mayHaveRun: false, failures: [{ reason: 'noMember' }] });
    await join('billing', [on('a', GROUP, record)]);
    expect([await confirm('a', 2), seen]).toEqual(['done', [2]]);
  });

  it.each(KINDS)("is withdrawn from a member's backlog at its timeout: %j", async extras => {
    await join('billing', [on('a', extras, id => cluster.sleep(2_000).then(() => record(id)))], { concurrency: 1 });
    shop.client.emit('a', 1);
    await cluster.pass(100);
    expect(await confirm('a', 2, 500)).toMatchObject({ failures: [{ reason: 'timeout' }] });
    expect([await confirm('a', 3), seen]).toEqual(['done', [1, 3]]);
  });

  it('fails for a group that has lost its members, until that is forgotten', async () => {
    await join('billing', [on('a', {}, record)]);
    const worker = await join('billing', [on('a', GROUP, record)]);
    await confirm('a');
    await settle(cluster, worker.app.close());
    expect(await confirm('a')).toMatchObject({
      mayHaveRun: true,
      failures: [{ group: 'workers', reason: 'noMember', mayHaveRun: false }],
    });
    await cluster.pass(600_000, 10_000);
    expect(await confirm('a')).toBe('done');
  });

  it('is not confirmed by the plain handler of a replica that has left its group', async () => {
    const { node } = await join('billing', [on('a', {}, record), on('a', GROUP, record)]);
    void node.drain();
    await cluster.pass(500);
    expect(await confirm('a')).toMatchObject({ mayHaveRun: false });
  });

  it('is not confirmed by the shutdown of its emitter', async () => {
    await join('billing', [on('a', GROUP, () => cluster.sleep(500).then(fail))]);
    const [outcome] = await Promise.all([confirm('a'), shop.app.close(), cluster.pass(3_000)]);
    expect(outcome).toMatchObject({ failures: [{ reason: 'failed' }] });
  });
});

describe('attempts', () => {
  it('alternate between members with growing pauses, and hold up no other event', async () => {
    const runs = [];
    const handle = member => (data, context) => {
      if (data === 'good') return record(runs.length);
      runs.push({ member, at: cluster.network.now(), attempt: context.getAttempt() });
      return fail();
    };
    for (const member of [0, 1])
      await join('billing', [on('a.*', { ...GROUP, attempts: 4 }, handle(member))], { concurrency: 1 });
    shop.client.emit('a.1', new GwyhRecord('bad', { tenant: 't' }));
    await cluster.pass(100);
    shop.client.emit('a.1', 'good');
    await cluster.pass(5_000);
    const steps = runs.slice(1).map((run, i) => [run.attempt, run.member !== runs[i].member]);
    expect(steps).toEqual([
      [2, true],
      [3, true],
      [4, true],
    ]);
    for (const [i, usualMs] of [250, 500, 1_000].entries()) {
      const pauseMs = runs[i + 1].at - runs[i].at;
      expect(pauseMs).toBeGreaterThanOrEqual(0.5 * usualMs);
      expect(pauseMs).toBeLessThanOrEqual(1.5 * usualMs + 50);
    }
    expect(seen).toEqual([1]);
    expect(shop.undelivered).toMatchObject([
      { pattern: 'a.1', data: 'bad', headers: { tenant: 't' }, group: 'workers', reason: 'failed' },
    ]);
    expect(shop.node.metrics()).toMatchObject({ groupEventsRetried: 3, groupEventsFailed: 1, groupEventsLost: 0 });
  });

  it('continue as soon as the member is down', async () => {
    const first = await join('billing', [on('a', { ...GROUP, attempts: 2 }, () => cluster.sleep(60_000))]);
    shop.client.emit('a', 1);
    await join('billing', [on('a', { ...GROUP, attempts: 2 }, record)]);
    separate(cluster, first);
    await settle(cluster, new Promise(resolve => shop.node.on('down', resolve)));
    await cluster.pass(500);
    expect(seen).toEqual([1]);
  });

  it('avoid a member whose handler has none', async () => {
    await join('billing', [on('a', { ...GROUP, attempts: 5 }, fail)]);
    shop.client.emit('a', 1);
    await join('billing', [on('a', GROUP, record)]);
    await cluster.pass(5_000);
    expect([seen, shop.node.metrics().groupEventsRetried]).toEqual([[], 4]);
  });

  it.each(['a', '*'])('do not repeat a handler of %s that has none', async pattern => {
    const mutedWarnings = ['GWYH_HANDLER_ATTEMPTS_DIFFER'];
    await join('billing', [on(pattern, GROUP, record), on('a', { ...GROUP, attempts: 5 }, fail)], { mutedWarnings });
    expect([await confirm('a', 1), seen]).toEqual([expect.any(GwyhDeliveryError), [1]]);
  });

  it.each([0, 101, 1.5, 'many'])('cannot be %j', async attempts => {
    await expect(join('billing', [on('a', { ...GROUP, attempts }, record)])).rejects.toThrow('Option "attempts"');
  });

  it("are awaited by a test cluster's settle()", async () => {
    const nestErrors = vi.spyOn(Logger.prototype, 'error').mockReturnValue();
    onTestFinished(() => nestErrors.mockRestore());
    const imports = [GwyhModule.forRoot({ logger: { log() {}, warn() {}, error() {} } })];
    const controllers = [
      on('a', { ...GROUP, attempts: 7 }, (data, context) =>
        context.getAttempt() < 7 ? Promise.reject(new RpcException('no')) : record(data),
      ),
    ];
    const apps = await startCluster(2, moduleOf({ imports, controllers }), {
      nodeOptions: i => ({ service: `s${i}` }),
    });
    apps.apps[0].get(GwyhClientProxy).forService('s1').emit('a', 1);
    await apps.settle();
    expect(seen).toEqual([1]);
  });
});

it('stores dead letters before the shutdown hooks, and awaits those of the hooks', async () => {
  class Store {
    @OnGwyhUndelivered()
    async store({ data, reason }) {
      await cluster.sleep(200);
      record(`${data} ${reason}`);
    }
    onApplicationShutdown() {
      record('hook');
      shop.client.forService('absent').emit('a', 'late');
    }
  }
  await join('billing', [on('a', { ...GROUP, attempts: 100 }, fail)], { hasDeadLetters: false });
  shop = await join('shop', [], { providers: [Store] });
  shop.client.forService('absent').emit('a', 'waiting');
  shop.client.emit('a', 'retried');
  await settle(cluster, shop.app.close());
  expect(seen).toEqual(['waiting closed', 'retried closed', 'hook', 'late closed']);
});

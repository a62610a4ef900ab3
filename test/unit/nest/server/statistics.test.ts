import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern, RpcException } from '@nestjs/microservices';
import { concat, of, throwError } from 'rxjs';
import { expect, it } from 'vitest';
import {
  GwyhClientProxy,
  GwyhModule,
  GwyhNode,
  GwyhRecordBuilder,
  GwyhServer,
  LATENCY_BOUNDS_MS,
} from '../../../../lib/index.js';
import { handler, moduleOf, startCluster } from '../applications.js';

const logger = { log() {}, warn() {}, error() {} };

/** A gateway, and a member of `users` with the handlers that `controllersOf` returns. */
async function start(controllersOf, options = {}) {
  let network;
  const wait = ms => new Promise(resolve => network.schedule(network.now() + ms, resolve));
  const cluster = await startCluster(2, i => {
    const shared = { service: ['gateway', 'users'][i], requests: true, wildcards: true, logger, ...options };
    const controllers = i === 0 ? [] : controllersOf(wait);
    return NestFactory.createApplicationContext(moduleOf({ imports: [GwyhModule.forRoot(shared)], controllers }), {
      logger: false,
    });
  });
  ({ network } = cluster);
  const [gateway, users] = cluster.apps.map(app => () => app.get(GwyhNode).statistics().patterns);
  const client = cluster.apps[0].get(GwyhClientProxy);
  const send = (...args) => client.send(...args).subscribe({ error() {} });
  return { network, client, send, gateway, users, server: cluster.apps[1].get(GwyhServer) };
}

it('lists idle handlers with their queue groups and wildcards', async () => {
  const { users } = await start(() => [
    handler(EventPattern('user.*'), () => {}),
    handler(EventPattern('mail', { queue: 'mailers' }), () => {}),
    handler(MessagePattern({ cmd: 'find' }), () => {}),
  ]);
  const idle = { direction: 'handled', count: 0, errors: 0, open: 0, backlog: 0 };
  expect(users()).toEqual([
    { kind: 'event', pattern: 'user.*', wildcards: true, ...idle },
    { kind: 'event', pattern: 'mail', queue: 'mailers', ...idle },
    { kind: 'request', pattern: '{"cmd":"find"}', ...idle },
  ]);
});

it('counts requests, errors and latency on both sides', async () => {
  const { network, send, gateway, users } = await start(wait => [
    handler(MessagePattern('find'), async how => {
      await wait(how === 'stuck' ? 60_000 : 30);
      if (how === 'throw') throw new RpcException('no');
      return how === 'stream'
        ? concat(
            of(1, 2),
            throwError(() => new RpcException('no')),
          )
        : 1;
    }),
  ]);
  for (const how of ['ok', 'throw', 'stream', 'stuck']) send('find', how, { timeoutMs: 2_000 });
  await network.run(1_000);
  const figures = { pattern: 'find', count: 3, errors: 2, open: 1, backlog: 0 };
  expect([users(), gateway()]).toMatchObject([[figures], [{ ...figures, direction: 'sent', to: 'users' }]]);
  expect(users()[0].latency.sumMs).toBeCloseTo(90);
  expect(users()[0].latency.buckets[LATENCY_BOUNDS_MS.indexOf(50)]).toBe(3);
  await network.run(2_000);
  // The timeout is the caller's error alone.
  expect([users(), gateway()]).toMatchObject([[{ count: 4, errors: 2, open: 0 }], [{ count: 4, errors: 3, open: 0 }]]);
  await network.run(60_000);
});

it('counts a request that finds no member, and an emit that fails', async () => {
  const { network, client, send, gateway } = await start(() => [], { payloads: 'strict' });
  await client.connect();
  send('nobody', 1);
  expect(gateway()).toMatchObject([{ pattern: 'nobody', backlog: 1 }]);
  client.emit('bad', { f() {} });
  await network.run(15_000);
  const failed = { count: 1, errors: 1, open: 0, backlog: 0 };
  expect(gateway()).toMatchObject([
    { pattern: 'bad', ...failed },
    { pattern: 'nobody', ...failed },
  ]);
  expect(gateway()[1].to).toBeUndefined();
});

it.each([false, 'mailers'])('counts events, their errors and their backlog (queue: %s)', async queue => {
  const { network, client, gateway, users } = await start(
    wait => [
      handler(EventPattern('mail', { queue }), async n => {
        await wait(200);
        if (n === 0) throw new RpcException('no');
      }),
      handler(EventPattern('mail', { queue }), () => wait(200)),
    ],
    { concurrency: 1 },
  );
  for (let n = 0; n < 4; n++) client.emit('mail', n);
  await network.run(100);
  expect(users()).toMatchObject([{ count: 1, open: 2, backlog: 3 }]);
  await network.run(1_000);
  expect(users()).toMatchObject([{ count: 4, errors: 1, open: 0, backlog: 0 }]);
  const { buckets, sumMs } = users()[0].latency;
  expect(sumMs / buckets[LATENCY_BOUNDS_MS.indexOf(250)]).toBeCloseTo(200);
  expect(gateway()).toMatchObject([{ kind: 'event', direction: 'sent', count: 4, errors: queue ? 1 : 0 }]);
});

it.each([false, 'mailers'])(
  'keeps the last error of an event as it was thrown, with its id (queue: %s)',
  async queue => {
    const ids = [];
    const { network, client, gateway, users } = await start(() => [
      handler(EventPattern('mail', { queue }), (n, context) => {
        ids.push(context.getEventId());
        if (n === 200) throw new RangeError('The mailbox is full.');
      }),
    ]);
    // In a burst, few events are timed.
    for (let n = 0; n < 300; n++) client.emit('mail', n);
    await network.run(2_000);
    const ageMs = expect.toSatisfy(ms => ms > 1_000 && ms <= 2_000);
    expect(users()[0].lastError).toEqual({
      name: 'RangeError',
      message: 'The mailbox is full.',
      eventId: ids[200],
      ageMs,
    });
    const message = expect.stringContaining('RangeError: The mailbox is full.');
    expect(gateway()[0].lastError).toEqual(
      queue ? { name: 'Given up (failed)', message, eventId: ids[200], ageMs } : undefined,
    );
  },
);

it("hides a URL's password in the last error of both the handler and the emitter", async () => {
  // The emitter's excerpt would end inside the password.
  const error = new Error(`${'.'.repeat(160)} smtp://app:${'secret'.repeat(8)}@mail`);
  const { network, client, gateway, users } = await start(() => [
    handler(EventPattern('mail', { queue: 'mailers' }), () => Promise.reject(error)),
  ]);
  client.emit('mail', 1);
  await network.run(2_000);
  expect(users()[0].lastError.message).toContain('smtp://app:<redacted>@mail');
  expect(gateway()[0].lastError.message).toContain('smtp://app:<redacted>@mail');
});

it('keeps the last error of a request handler, of a caller, and of a refused emit', async () => {
  const { network, client, send, gateway, users } = await start(
    () => [handler(MessagePattern('find'), () => Promise.reject(new TypeError('No such column.')))],
    { payloads: 'strict' },
  );
  send('find', 1);
  send('nobody', 1);
  client.emit('bad', { f() {} });
  await network.run(15_000);
  expect(users()[0].lastError).toEqual({ name: 'TypeError', message: 'No such column.', ageMs: expect.any(Number) });
  const errors = Object.fromEntries(gateway().map(({ pattern, lastError }) => [pattern, lastError]));
  expect(errors).toMatchObject({
    nobody: { name: 'GwyhNoHandlerError' },
    bad: { message: expect.stringContaining('data.f') },
  });
});

it('keeps the error of a handler that a program calls without a context', async () => {
  const { server, users } = await start(() => [handler(EventPattern('mail'), () => Promise.reject(new Error('No.')))]);
  await server.getHandlerByPattern('mail')(1);
  expect(users()[0]).toMatchObject({ errors: 1, lastError: { name: 'Error' } });
});

it('names a busy key in the warning of a listener outside queue groups', async () => {
  const warnings = [];
  const { network, client } = await start(wait => [handler(EventPattern('mail'), () => wait(1_000))], {
    logger: { ...logger, warn: line => warnings.push(line) },
  });
  for (let n = 0; n < 8; n++) client.emit('mail', new GwyhRecordBuilder(n).setKey('c-7\n').build());
  await network.run(9_000);
  expect(warnings[0]).toMatch(/waiting for an earlier event of the key "c-…\w{6}"/);
});

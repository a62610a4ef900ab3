import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { expect, it } from 'vitest';
import { GwyhClientProxy, GwyhModule, GwyhRecordBuilder } from '../../../../lib/index.js';
import { handler, moduleOf, startCluster } from '../applications.js';

const SERVING = { requests: true, handlers: 'all', logger: { log() {}, warn() {}, error() {} } };
const BOTH_REMEDIES =
  /"user.created".*@MessagePattern\(\).*Use send\(\), or declare the handler with @EventPattern\(\)/;
const REQUEST = MessagePattern('user.created');

/** Starts an application for each list of decorators. The first one emits, and the second is the service "users". */
async function start(lists, options = {}) {
  const runs = [];
  const roots = lists.map((decorators, index) =>
    moduleOf({
      imports: [GwyhModule.forRoot({ service: index === 1 ? 'users' : 'shop', ...SERVING, ...options })],
      controllers: decorators.map(decorator => handler(decorator, () => void runs.push(index))),
    }),
  );
  const create = () => NestFactory.createApplicationContext(roots.shift(), { logger: false });
  const cluster = await startCluster(lists.length, create);
  await cluster.network.run(1_000);
  const emit = (data = {}, clientOf = client => client) =>
    cluster.network.until(lastValueFrom(clientOf(cluster.apps[0].get(GwyhClientProxy)).emit('user.created', data)));
  return { cluster, runs, emit };
}

it.each([
  ['another instance', [[], [REQUEST]]],
  ['the sender', [[REQUEST], []]],
  ['a sender that runs alone', [[REQUEST]]],
])('an emit fails if only a @MessagePattern() of %s has its pattern', async (_, lists) => {
  const { emit } = await start(lists);
  await expect(emit()).rejects.toThrow(BOTH_REMEDIES);
});

it("a service client's emit fails likewise, although another service handles the event", async () => {
  const { emit } = await start([[EventPattern('user.created')], [REQUEST]]);
  await expect(emit({}, client => client.forService('users'))).rejects.toThrow(BOTH_REMEDIES);
});

it.each([
  ['another instance has an event handler', [[], [REQUEST], [EventPattern('user.created')]], [2]],
  ['a queue group matches', [[], [REQUEST], [EventPattern('user.created', { queue: 'mail' })]], [2]],
  ['the sender has an event handler', [[EventPattern('user.created')], [REQUEST]], [0]],
  ['the request handler has a wildcard', [[], [MessagePattern('user.*')]], []],
])('an emit succeeds if %s', async (_, lists, expected) => {
  const { cluster, runs, emit } = await start(lists, { wildcards: true });
  await emit();
  await cluster.settle();
  expect(runs).toEqual(expected);
});

it('an emit succeeds if it only skips its event handler', async () => {
  const own = await start([[EventPattern('user.created')], [REQUEST]], { deliverToSelf: false });
  await expect(own.emit()).resolves.toBeUndefined();
  const zoned = await start([[], [REQUEST], [EventPattern('user.created')]]);
  await expect(zoned.emit(new GwyhRecordBuilder({}).setZones(['elsewhere']).build())).resolves.toBeUndefined();
});

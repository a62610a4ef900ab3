import { Injectable } from '@nestjs/common';
import { describe, expect, it } from 'vitest';
import { encodeEvent, GwyhClientProxy } from '../../../lib/index.js';
import { undeliveredBy } from '../../support/nodes/deployment.js';
import { createAppCluster, on, settle, startApp } from './applications.js';

/** Long enough for an unconfirmed event to expire. */
const EXPIRY_MS = 70_000;

const createCluster = () => Object.assign(createAppCluster(), { stepMs: 500 });

describe.each([
  ['in its queue group', { queue: 'mail' }],
  ['outside a group', {}],
])('an instance that handles its own event %s', (_, extras) => {
  async function start(own = {}) {
    const cluster = createCluster();
    const handled = [];
    const handlers = [on('mail', extras, data => void handled.push(data))];
    const instance = await startApp(cluster, 'shop', handlers, own);
    const close = async (afterMs: number) => {
      await cluster.pass(afterMs);
      await settle(cluster, instance.app.close());
    };
    return { cluster, instance, handled, close };
  }

  it.each([500, EXPIRY_MS])('does not warn if it is the only one, and closes after %i ms', async ms => {
    const { instance, handled, close } = await start();
    instance.client.emit('mail', 1);
    instance.client.emit('mail', 'x'.repeat(5_000));
    await close(ms);
    expect(handled).toHaveLength(2);
    expect(instance.warnings).toEqual([]);
  });

  it.each(['onModuleInit', 'onApplicationBootstrap'])('does not warn if it emits in %s()', async hook => {
    @Injectable()
    class Starter {
      constructor(private readonly client: GwyhClientProxy) {}

      [hook]() {
        this.client.emit('mail', 1);
      }
    }
    const { instance, handled, close } = await start({ providers: [Starter] });
    await close(500);
    expect(handled).toEqual([1]);
    expect(instance.warnings).toEqual([]);
  });

  it.each([500, EXPIRY_MS])('warns of the events that it does not handle, and closes after %i ms', async ms => {
    const { instance, handled, close } = await start();
    for (const pattern of ['mail', 'audit', 'mail', 'audit', 'mail']) instance.client.emit(pattern, 1);
    await close(ms);
    expect(handled).toHaveLength(3);
    expect(undeliveredBy(instance)).toBe(2);
  });

  it('warns if its seed does not answer', async () => {
    const { instance, handled, close } = await start({ peers: ['10.9.9.9'] });
    instance.client.emit('mail', 1);
    await close(EXPIRY_MS);
    expect(handled).toEqual([1]);
    expect(undeliveredBy(instance)).toBe(1);
  });

  it('still passes the event to an instance that starts later', async () => {
    const { cluster, instance } = await start();
    instance.client.emit('mail', 1);
    await cluster.pass(1_000);
    const heard = [];
    await startApp(cluster, 'audit', [on('mail', {}, data => void heard.push(data))]);
    await cluster.pass(3_000);
    expect(heard).toEqual([1]);
  });

  it('does not warn after the other instance has left', async () => {
    const { cluster, instance, handled, close } = await start();
    const other = await startApp(cluster, 'audit');
    await cluster.pass(3_000);
    await settle(cluster, other.app.close());
    await cluster.pass(3_000);
    instance.client.emit('mail', 1);
    await close(500);
    expect(handled).toEqual([1]);
    expect(instance.warnings).toEqual([]);
  });
});

it('an instance that has lost its members warns of an event that only it has handled', async () => {
  const cluster = createCluster();
  const instance = await startApp(cluster, 'shop', [on('changed', {}, () => {})]);
  await startApp(cluster, 'audit');
  await cluster.pass(3_000);
  cluster.network.partition([instance.host]);
  await cluster.pass(EXPIRY_MS);
  instance.client.emit('changed', 1);
  await settle(cluster, instance.app.close());
  expect(undeliveredBy(instance)).toBe(1);
});

it('an emitter logs only the patterns that no instance handles', async () => {
  const cluster = createCluster();
  const handled = [];
  const lines = [];
  const keep = line => void lines.push(line);
  await startApp(cluster, 'mail', [on('order.created', {}, data => void handled.push(data))]);
  const logger = { debug: keep, log: keep, warn: keep, error: keep };
  const emitter = await startApp(cluster, 'shop', [], { logger });
  await cluster.pass(3_000);
  emitter.client.emit('order.created', 1);
  emitter.client.emit('order.craeted', 2);
  await cluster.pass(500);
  expect(handled).toEqual([1]);
  expect(lines.filter(line => line.includes('"order.'))).toEqual([
    expect.stringContaining('No member handles the event "order.craeted"'),
  ]);
});

it('an instance does not warn if its start takes a minute after it has emitted', async () => {
  const cluster = createCluster();
  const handled = [];
  @Injectable()
  class Seeder {
    constructor(private readonly client: GwyhClientProxy) {}

    async onModuleInit() {
      this.client.emit('mail', 1);
      await cluster.pass(60_000);
    }
  }
  const handlers = [on('mail', {}, data => void handled.push(data))];
  const instance = await startApp(cluster, 'shop', handlers, { providers: [Seeder] });
  await cluster.pass(500);
  expect([handled, instance.warnings, cluster.missed]).toEqual([[1], [], []]);
});

it.each([
  [undefined, ['emit']],
  [true, ['emit', 'broadcast']],
  [false, []],
])('with deliverToSelf %s, a sender handles its own %j', async (deliverToSelf, expected) => {
  const cluster = createCluster();
  const [own, other] = [[], []];
  const sender = await startApp(cluster, 'shop', [on('changed', {}, data => void own.push(data))], { deliverToSelf });
  await startApp(cluster, 'shop', [on('changed', {}, data => void other.push(data))]);
  await cluster.pass(3_000);
  sender.client.emit('changed', 'emit');
  void sender.client.unwrap().broadcast(encodeEvent('changed', 'broadcast'));
  await cluster.pass(500);
  expect([own, other, sender.warnings]).toEqual([expected, ['emit', 'broadcast'], []]);
});

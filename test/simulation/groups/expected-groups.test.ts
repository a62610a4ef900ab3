import { describe, expect, it } from 'vitest';
import { GwyhClientProxy, GwyhRecordBuilder } from '../../../lib/index.js';
import { createAppCluster, on, outcomeOf, settle, startApp } from '../delivery/applications.js';
import { numbers, startServer } from './servers.js';

const WAITS = { mail: { patterns: ['job'], waitMs: '3m' } };

/** Starts a member of the group "mail". `runs` lists the data of its events. */
async function startWorker(cluster, patterns = ['job'], { service = 'mailer', ...options } = {}) {
  const runs = [];
  const handlers = patterns.map(pattern => on(pattern, { queue: 'mail' }, data => void runs.push(data)));
  return Object.assign(await startApp(cluster, service, handlers, options), { runs });
}

/** A cluster with one emitter, which has stopped waiting for other members. */
async function startShop(expectedGroups, options = {}) {
  const cluster = createAppCluster();
  const shop = await startApp(cluster, 'shop', [], { expectedGroups, ...options });
  await cluster.pass(6_000);
  return { cluster, shop };
}

/** An emitter that is alone keeps its events for the first instance that it meets. */
async function startWithGateway() {
  const started = await startShop(undefined);
  await startApp(started.cluster, 'gateway');
  await started.cluster.pass(6_000);
  return started;
}

async function skip(cluster, ms) {
  cluster.stepMs = 1_000;
  await cluster.pass(ms);
  cluster.stepMs = 25;
}

const emitAll = (client, ids, pattern = 'job') => ids.forEach(id => client.emit(pattern, id));
const keyed = (id, key) => new GwyhRecordBuilder(id).setKey(key).build();
const padded = id => String(id).padEnd(8_192);
const lossesOf = ({ undelivered }) => undelivered.map(({ data, group, reason }) => [data, group, reason]);

describe('an event for an expected group', () => {
  it.each([0, 100, 1_000, 4_900, 5_100, 20_000])(
    'runs once and in order if the first member starts %i ms after the emitter',
    async delayMs => {
      const cluster = createAppCluster(delayMs, { loss: 0.05 });
      const shop = await startApp(cluster, 'shop', [], { expectedGroups: { mail: ['job'] } });
      emitAll(shop.client, numbers(20));
      await cluster.pass(delayMs);
      emitAll(shop.client, numbers(20, 20));
      const worker = await startWorker(cluster);
      for (const id of numbers(40, 40)) {
        shop.client.emit('job', id);
        await cluster.pass(25);
      }
      await cluster.pass(8_000);
      expect(worker.runs).toEqual(numbers(80));
      expect([shop.undelivered, shop.warnings, shop.node.metrics().eventsUnhandled]).toEqual([[], [], 0]);
    },
  );

  it.each([
    [undefined, 30_000],
    ['2s', 2_000],
    ['2m', 120_000],
  ])('with waitMs %s is given up after %i ms, and is not sent to a later member', async (waitMs, ms) => {
    const { cluster, shop } = await startShop({ mail: { patterns: ['job'], waitMs } });
    for (const data of [0, keyed(1, 'a'), keyed(2, 'a')]) shop.client.emit('job', data);
    await skip(cluster, ms - 1_000);
    expect(shop.undelivered).toEqual([]);
    await skip(cluster, 2_000);
    expect(lossesOf(shop)).toEqual(numbers(3).map(id => [id, 'mail', 'noMember']));
    const worker = await startWorker(cluster);
    await cluster.pass(2_000);
    expect([worker.runs, shop.node.metrics().groupEventsLost]).toEqual([[], 3]);
  });

  it('waits after the workers have scaled to zero for more than ten minutes', async () => {
    const lines = [];
    const logger = { log: line => lines.push(line), warn: line => lines.push(line), error() {} };
    const { cluster, shop } = await startShop(WAITS, { logger });
    const first = await startWorker(cluster);
    await cluster.pass(1_000);
    await settle(cluster, first.app.close());
    await skip(cluster, 540_000);
    emitAll(shop.client, numbers(5));
    await skip(cluster, 90_000);
    emitAll(shop.client, numbers(5, 5));
    await skip(cluster, 60_000);
    const second = await startWorker(cluster);
    await cluster.pass(2_000);
    expect(second.runs).toEqual(numbers(10));
    expect(lines.filter(line => line.includes('Queue group'))).toEqual([]);
  });

  it('does not delay the other groups and the plain handlers of its pattern', async () => {
    const { cluster, shop } = await startShop(WAITS);
    const runs = [];
    const handlers = ['audit', false].map(queue => on('job', { queue }, () => void runs.push(queue)));
    await startApp(cluster, 'audit', handlers);
    await cluster.pass(1_000);
    const outcome = outcomeOf(shop.client.emit('job', 0));
    await cluster.pass(100);
    expect([await outcome, runs.length, shop.node.metrics().groupEventsPending]).toEqual(['done', 2, 1]);
  });

  it.each([
    [['order.*'], ['order.created', 'order.paid']],
    [['order.created', 'order.paid'], ['order.*']],
    [['>', 'order.paid'], ['order.>']],
  ])('keeps its order if the emitter expects %j and the member handles %j', async (patterns, handled) => {
    const { cluster, shop } = await startShop({ mail: patterns });
    const emit = id => shop.client.emit(id % 3 ? 'order.created' : 'order.paid', id % 2 ? keyed(id, id % 4) : id);
    numbers(40).forEach(emit);
    await cluster.pass(3_000);
    const worker = await startWorker(cluster, handled);
    for (const id of numbers(20, 40)) {
      emit(id);
      await cluster.pass(25);
    }
    await cluster.pass(2_000);
    for (const isInLine of [id => id % 2 === 0, id => id % 4 === 1, id => id % 4 === 3])
      expect(worker.runs.filter(isInLine)).toEqual(numbers(60).filter(isInLine));
    expect(shop.node.metrics().groupEventsPending).toBe(0);
  });

  it.each([0, 1])('is not held up by a pattern that only the wildcard matches (at position %i)', async position => {
    const { cluster, shop } = await startShop({ mail: { patterns: ['order.*'], waitMs: '10s' } });
    for (const id of numbers(3)) shop.client.emit(id === position ? 'order.viewed' : 'order.paid', id);
    await cluster.pass(1_000);
    const worker = await startWorker(cluster, ['order.paid']);
    await cluster.pass(2_000);
    expect(worker.runs).toEqual(numbers(3).filter(id => id !== position));
    await skip(cluster, 8_000);
    expect(lossesOf(shop)).toEqual([[position, 'mail', 'noMember']]);
  });

  it('can have a number or an object as its pattern', async () => {
    const patterns = [7, { role: 'mail', cmd: 'a.*.b' }];
    const { cluster, shop } = await startShop({ mail: patterns });
    shop.client.emit(7, 0);
    shop.client.emit({ cmd: 'a.*.b', role: 'mail' }, 1);
    shop.client.emit({ cmd: 'a.c.b', role: 'mail' }, 2);
    await cluster.pass(1_000);
    expect(shop.node.metrics().groupEventsPending).toBe(2);
    const worker = await startWorker(cluster, patterns);
    await cluster.pass(2_000);
    expect(worker.runs).toEqual([0, 1]);
  });

  it('waits for a member in its zones', async () => {
    const { cluster, shop } = await startShop(WAITS);
    for (const zone of ['us', 'eu']) shop.client.emit('job', new GwyhRecordBuilder(zone).setZones([zone]).build());
    await cluster.pass(1_000);
    const eu = await startWorker(cluster, ['job'], { zone: 'eu' });
    await skip(cluster, 40_000);
    const us = await startWorker(cluster, ['job'], { zone: 'us' });
    await cluster.pass(2_000);
    expect([eu.runs, us.runs, shop.warnings]).toEqual([['eu'], ['us'], []]);
  });

  it('is given up as full beyond maxSendQueueBytes, while another group keeps its events', async () => {
    const limits = { maxSendQueueBytes: '4MiB' };
    const { cluster, shop } = await startShop({ ...WAITS, audit: ['log'] }, limits);
    for (const id of numbers(600)) {
      shop.client.emit('job', padded(id));
      if (id % 50 === 0) await cluster.pass(25);
    }
    emitAll(shop.client, numbers(5), 'log');
    await cluster.pass(1_000);
    const kept = 600 - shop.undelivered.length;
    expect(kept).toBeGreaterThan(400);
    expect(kept).toBeLessThan(512);
    const worker = await startWorker(cluster);
    await cluster.pass(3_000);
    expect(worker.runs.map(Number)).toEqual(numbers(kept));
    expect(lossesOf(shop)).toEqual(numbers(600 - kept, kept).map(id => [padded(id), 'mail', 'full']));
    expect(shop.node.metrics().groupEventsPending).toBe(5);
  });

  it('is given up as closed when the emitter closes, without waiting for waitMs', async () => {
    const { cluster, shop } = await startShop(WAITS);
    for (const data of [0, keyed(1, 'a'), keyed(2, 'a')]) shop.client.emit('job', data);
    const startedAt = cluster.network.now();
    await settle(cluster, shop.app.close());
    expect(cluster.network.now() - startedAt).toBeLessThan(10_000);
    expect(lossesOf(shop)).toEqual(numbers(3).map(id => [id, 'mail', 'closed']));
  });

  it('runs if a member starts while the emitter closes', async () => {
    const { cluster, shop } = await startShop(WAITS);
    await startApp(cluster, 'gateway');
    await cluster.pass(1_000);
    for (const data of [0, keyed(1, 'a'), keyed(2, 'a')]) shop.client.emit('job', data);
    const closing = shop.app.close();
    await cluster.pass(1_000);
    const worker = await startWorker(cluster);
    await settle(cluster, closing);
    await cluster.pass(1_000);
    expect([worker.runs, shop.undelivered]).toEqual([[0, 1, 2], []]);
  });
});

describe('expectedGroups in a GwyhClientProxy', () => {
  it('applies to later events of a node that has already emitted', async () => {
    const cluster = createAppCluster();
    const { node, client } = await startServer(cluster);
    await skip(cluster, 70_000);
    client.emit('job', 0);
    await cluster.pass(1_000);
    new GwyhClientProxy(node, { expectedGroups: WAITS }).emit('job', 1);
    client.emit('job', 2);
    await cluster.pass(1_000);
    const worker = await startWorker(cluster);
    await cluster.pass(2_000);
    expect(worker.runs).toEqual([1, 2]);
  });

  it('applies to the node that the client creates', async () => {
    const cluster = createAppCluster();
    const { instance, options } = cluster.prepare({ peers: [] });
    const client = new GwyhClientProxy({ ...options, expectedGroups: JSON.stringify(WAITS) });
    await settle(cluster, client.connect());
    cluster.attach(instance, client.unwrap());
    client.emit('job', 0);
    await skip(cluster, 60_000);
    const worker = await startWorker(cluster);
    await cluster.pass(2_000);
    expect(worker.runs).toEqual([0]);
  });
});

describe('with expectedGroups, an event for one service', () => {
  it('waits for waitMs, unless its client has timeoutMs or confirm', async () => {
    const { cluster, shop } = await startShop(WAITS);
    const clients = [{}, { timeoutMs: 5_000 }, { confirm: true }].map(each => shop.client.forService('mailer', each));
    const outcomes = clients.map((client, id) => outcomeOf(client.emit('job', id)));
    await skip(cluster, 120_000);
    const worker = await startWorker(cluster);
    await cluster.pass(2_000);
    expect([worker.runs, shop.undelivered.map(({ data }) => data)]).toEqual([[0], [1, 2]]);
    expect(await outcomes[2]).toMatchObject({ name: 'GwyhDeliveryError', mayHaveRun: false });
  });

  it.each([undefined, 'mailer'])('is confirmed without a group of another service (service: %s)', async service => {
    const { cluster, shop } = await startShop({ mail: { patterns: ['job'], service } });
    await startApp(cluster, 'billing', [on('job', { queue: 'billing' }, () => undefined)]);
    await cluster.pass(1_000);
    const billing = shop.client.forService('billing', { confirm: true });
    expect(await settle(cluster, outcomeOf(billing.emit('job', 0)))).toBe('done');
    expect(shop.node.metrics().groupEventsPending).toBe(0);
  });

  it('waits for a group that names the service, while its other handlers run', async () => {
    const { cluster, shop } = await startShop({ mail: { patterns: ['job'], service: 'mailer' } });
    const plain = [];
    await startApp(cluster, 'mailer', [on('job', {}, id => void plain.push(id))]);
    await cluster.pass(1_000);
    const mailer = shop.client.forService('mailer', { confirm: true });
    const outcomes = [];
    for (const id of numbers(3)) void outcomeOf(mailer.emit('job', keyed(id, 'a'))).then(each => outcomes.push(each));
    await cluster.pass(5_000);
    expect([plain, outcomes]).toEqual([numbers(3), []]);
    const worker = await startWorker(cluster);
    await cluster.pass(2_000);
    expect([plain, worker.runs, outcomes]).toEqual([numbers(3), numbers(3), ['done', 'done', 'done']]);
  });
});

describe('without expectedGroups, an emitter', () => {
  it('reports the events that it no longer has when a group starts in the first minute', async () => {
    const { cluster, shop } = await startWithGateway();
    emitAll(shop.client, numbers(5));
    await skip(cluster, 40_000);
    await startWorker(cluster);
    await cluster.pass(2_000);
    expect(shop.warnings).toEqual([expect.stringMatching(/"mail": 5 events .* did not run: .*"expectedGroups"/)]);
  });

  it('is quiet if the group has missed nothing', async () => {
    const { cluster, shop } = await startWithGateway();
    shop.client.emit('other', 0);
    shop.client.emit('job', new GwyhRecordBuilder(1).setZones(['us']).build());
    await cluster.pass(1_000);
    await startWorker(cluster);
    await cluster.pass(2_000);
    expect(shop.warnings).toEqual([]);
  });

  it.each(['old', 'new beside an old instance', 'the successor of an old instance'])(
    'is quiet if a group is added to a running cluster, and the emitter is %s',
    async age => {
      const { cluster, shop: old } = await startWithGateway();
      const [, gateway] = cluster.instances;
      await skip(cluster, 60_000);
      const shop = age === 'old' ? old : await startApp(cluster, 'shop');
      await cluster.pass(6_000);
      if (age.includes('successor')) {
        await startApp(cluster, 'gateway');
        await cluster.pass(1_000);
        await settle(cluster, Promise.all([old.app.close(), gateway.app.close()]));
      }
      emitAll(shop.client, numbers(5));
      await cluster.pass(1_000);
      const worker = await startWorker(cluster);
      await cluster.pass(2_000);
      expect([worker.runs, shop.warnings]).toEqual([[], []]);
    },
  );
});

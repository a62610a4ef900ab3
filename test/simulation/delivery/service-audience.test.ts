import { beforeEach, describe, expect, it } from 'vitest';
import { GwyhRecord } from '../../../lib/index.js';
import { numbers } from '../groups/servers.js';
import { createAppCluster, on, outcomeOf, separate, settle, startApp } from './applications.js';

let cluster;

beforeEach(() => {
  cluster = createAppCluster();
});

/** Starts an instance whose plain handlers of "a" and "b" record the `id` of each event. */
async function listen(service, { run = () => undefined, ...options } = {}) {
  const seen = [];
  const handle = ({ id }) => {
    seen.push(id);
    return run(id);
  };
  const instance = await startApp(cluster, service, [on('a', {}, handle), on('b', {}, handle)], options);
  return Object.assign(instance, { seen });
}

const reasonsOf = ({ missed }) => missed.map(({ reason }) => reason);

const confirm = ({ client }, data, timeoutMs = 8_000) =>
  settle(cluster, outcomeOf(client.forService('billing', { confirm: true, timeoutMs }).emit('a', data)));

/** Takes turns between the clients, patterns and sizes. */
function emitMixed({ client }, ids) {
  const clients = [client, client.forService('billing'), client, client.forService('billing', { confirm: true })];
  for (const id of ids) clients[id % 4].emit(id % 3 ? 'a' : 'b', { id, text: 'x'.repeat(id % 7 ? 0 : 40_000) });
}

describe('the events of both kinds of client start in order', () => {
  it.each([
    ['when they go directly', 0],
    ['when the others are gossiped', 17],
  ])('%s', async (_, outsiders) => {
    const shop = await startApp(cluster, 'shop');
    const billing = await listen('billing');
    const mail = await listen('mail');
    for (let i = 0; i < outsiders; i++) await listen('mail');
    await cluster.pass(3_000, 100);
    emitMixed(shop, numbers(100));
    await cluster.pass(3_000, 100);
    expect([billing.seen, mail.seen]).toEqual([numbers(100), numbers(100).filter(id => id % 2 === 0)]);
    expect([billing.missed, mail.missed, shop.undelivered]).toEqual([[], [], []]);
  });

  it('from a script that emits before it has joined, and closes', async () => {
    const replicas = [await listen('billing'), await listen('billing')];
    await cluster.pass(3_000, 100);
    const script = await startApp(cluster, 'script');
    emitMixed(script, numbers(40));
    await settle(cluster, script.app.close());
    await cluster.pass(1_000);
    expect(replicas.map(({ seen }) => seen)).toEqual([numbers(40), numbers(40)]);
    expect(script.undelivered).toEqual([]);
  });

  it("at the emitter's own handlers", async () => {
    const billing = await listen('billing', { deliverToSelf: true });
    await cluster.pass(6_000, 500);
    emitMixed(billing, numbers(20));
    await cluster.pass(100);
    expect(billing.seen).toEqual(numbers(20));
  });
});

describe('a replica that was cut off', () => {
  let shop, replica, mail;

  beforeEach(async () => {
    shop = await startApp(cluster, 'shop');
    await listen('billing');
    [replica, mail] = [await listen('billing', { zone: 'eu' }), await listen('mail')];
    await cluster.pass(3_000, 100);
    separate(cluster, replica);
    separate(cluster, mail);
    await cluster.pass(12_000, 500);
  });

  async function heal(afterMs = 0) {
    await cluster.pass(afterMs, 500);
    separate(cluster, replica, false);
    separate(cluster, mail, false);
    await cluster.pass(40_000, 500);
  }

  it.each([
    ['runs throughout', 0, [1], []],
    ['runs throughout', 60_000, [], ['lost']],
    ['has started meanwhile', 0, [1], []],
    ['has started meanwhile', 60_000, [], ['lost']],
    ['has stopped meanwhile', 0, [1], []],
  ])('from an emitter that %s, %i ms later, handles %j and misses %j', async (emitter, ms, seen, missed) => {
    if (emitter === 'has started meanwhile') shop = await startApp(cluster, 'shop');
    expect(await confirm(shop, { id: 1 })).toBe('done');
    if (emitter === 'has stopped meanwhile') await settle(cluster, shop.app.close());
    await heal(ms);
    expect([replica.seen, [...new Set(reasonsOf(replica))]]).toEqual([seen, missed]);
    expect([mail.seen, mail.missed]).toEqual([[], []]);
  });

  it('raises missed for an event whose caller was told that it will not run', async () => {
    expect(await confirm(shop, new GwyhRecord({ id: 1 }, {}, ['eu']), 500)).toMatchObject({ mayHaveRun: false });
    await heal();
    expect([replica.seen, reasonsOf(replica), mail.missed]).toEqual([[], ['lost'], []]);
  });

  it('gets an event that has waited for it once', async () => {
    shop.client.forService('billing').emit('a', new GwyhRecord({ id: 1 }, {}, ['eu']));
    await heal();
    expect([replica.seen, replica.missed, shop.undelivered]).toEqual([[1], [], []]);
  });

  it('hears nothing of an event for another zone', async () => {
    await listen('billing', { zone: 'us' });
    expect(await confirm(shop, new GwyhRecord({ id: 1 }, {}, ['us']))).toBe('done');
    await settle(cluster, shop.app.close());
    await heal();
    expect([replica.seen, replica.missed]).toEqual([[], []]);
  });
});

it.each(['knew the group', 'started during the restart'])(
  'a confirmed event waits for a restarting group if its emitter %s',
  async emitter => {
    const ran = [];
    const startWorker = (service, queue) =>
      startApp(cluster, service, [on('a', { queue }, () => void ran.push(queue))]);
    let shop = await startApp(cluster, 'shop');
    await startWorker('billing', 'audit');
    const workers = [await startWorker('billing', 'charge'), await startWorker('mail', 'send')];
    await cluster.pass(8_000, 500);
    for (const { app } of workers) await settle(cluster, app.close());
    if (emitter !== 'knew the group') shop = await startApp(cluster, 'shop');
    void cluster.sleep(3_000).then(() => startWorker('billing', 'charge'));
    expect([await confirm(shop, 1), ran]).toEqual(['done', ['audit', 'charge']]);
  },
);

it('a group that starts behind a partition gets the events for its service since then, once', async () => {
  const ran = [];
  const startWorker = (service, queue) =>
    startApp(cluster, service, [on('a', { queue }, ({ id }) => void ran.push([queue, id]))]);
  const shop = await startApp(cluster, 'shop');
  await startWorker('billing', 'audit');
  const seed = await startApp(cluster, 'seed');
  await cluster.pass(6_000, 500);
  await confirm(shop, { id: 1 });
  await cluster.pass(1_000);
  const hidden = [];
  for (const [service, queue] of [
    ['billing', 'charge'],
    ['billing', 'charge'],
    ['mail', 'send'],
  ]) {
    const controllers = [on('a', { queue }, ({ id }) => void ran.push([queue, id]))];
    hidden.push(await startApp(cluster, service, controllers, { peers: [seed.host] }));
    cluster.network.partition([seed, ...hidden].map(({ host }) => host));
  }
  await cluster.pass(1_000);
  await confirm(shop, { id: 2 });
  expect(ran.splice(0)).toEqual([
    ['audit', 1],
    ['audit', 2],
  ]);
  cluster.network.heal();
  await cluster.pass(10_000, 100);
  expect(ran).toEqual([['charge', 2]]);
});

it('a replica gets or misses the events of a crashed emitter, and nobody passes them to another service', async () => {
  const shop = await startApp(cluster, 'shop');
  const [mail, reached, cutOff] = [await listen('mail'), await listen('billing'), await listen('billing')];
  const cutOffMail = await listen('mail');
  await cluster.pass(3_000, 100);
  emitMixed(shop, [0]);
  await cluster.pass(100);
  for (const instance of [cutOff, cutOffMail]) separate(cluster, instance);
  emitMixed(shop, [1, 2, 5, 6]);
  await cluster.pass(100);
  separate(cluster, shop);
  for (const instance of [cutOff, cutOffMail]) separate(cluster, instance, false);
  await cluster.pass(30_000, 500);
  expect([reached.seen, mail.seen, cutOffMail.seen, cutOffMail.missed]).toEqual([
    [0, 1, 2, 5, 6],
    [0, 2, 6],
    [0, 2, 6],
    [],
  ]);
  expect(cutOff.seen.length === 5 || cutOff.missed.length > 0).toBe(true);
  expect(cutOff.seen).toEqual(cutOff.seen.toSorted());
});

describe("a replica's outcome", () => {
  it('is reported without confirm too, with the error', async () => {
    const shop = await startApp(cluster, 'shop');
    const { node } = await listen('billing', { run: () => Promise.reject(new Error('broken')) });
    shop.client.forService('billing').emit('a', { id: 1 });
    await cluster.pass(2_000);
    expect(shop.undelivered).toMatchObject([{ data: { id: 1 }, member: node.id, reason: 'failed', mayHaveRun: true }]);
  });

  it('is not awaited by a closing emitter without confirm', async () => {
    const shop = await startApp(cluster, 'shop');
    const billing = await listen('billing', { run: () => cluster.sleep(60_000), concurrency: 1 });
    await cluster.pass(1_000);
    for (const id of numbers(3)) shop.client.forService('billing').emit('a', { id });
    await settle(cluster, shop.app.close());
    expect([billing.seen, shop.undelivered]).toEqual([[0], []]);
  });

  it('is "dropped" above its size limit, and "done" up to it', async () => {
    const shop = await startApp(cluster, 'shop');
    const billing = await listen('billing', { maxMessageBytes: 2_048 });
    await cluster.pass(1_000);
    const outcomes = [];
    for (const id of [2_025, 2_050]) outcomes.push(await confirm(shop, { id, text: 'x'.repeat(id) }));
    expect(outcomes).toMatchObject(['done', { mayHaveRun: false, failures: [{ reason: 'dropped' }] }]);
    expect(billing.seen).toEqual([2_025]);
  });

  it.each(['shop', 'billing'])('holds back an awaited loop in %s, which loses nothing', async service => {
    const options = { run: () => cluster.sleep(25), concurrency: 50, maxHandlerBacklogBytes: 2 ** 20 };
    const billing = await listen('billing', options);
    const shop = service === 'shop' ? await startApp(cluster, 'shop') : billing;
    await cluster.pass(6_000, 500);
    const client = shop.client.forService('billing');
    const loop = async () => {
      for (const id of numbers(3_000)) await outcomeOf(client.emit('a', { id }));
    };
    await settle(cluster, loop());
    // Its own handlers may be the callers, so a replica does not always wait for itself.
    expect(shop.node.metrics().groupEventsPending).toBeLessThanOrEqual(service === 'shop' ? 1_024 : 3_000);
    await cluster.pass(2_000);
    expect([billing.seen, billing.missed, shop.undelivered]).toEqual([numbers(3_000), [], []]);
  });

  it('is "dropped" for what a full backlog drops', async () => {
    const billing = await listen('billing', {
      run: () => cluster.sleep(25),
      concurrency: 1,
      maxHandlerBacklogBytes: 2 ** 16,
    });
    const shop = await startApp(cluster, 'shop');
    await cluster.pass(1_000);
    for (const id of numbers(200)) shop.client.forService('billing').emit('a', { id });
    await cluster.pass(6_000);
    const dropped = shop.undelivered.filter(({ reason }) => reason === 'dropped').map(({ data }) => data.id);
    expect([...billing.seen, ...dropped].toSorted((a, b) => a - b)).toEqual(numbers(200));
    expect(reasonsOf(billing)).toContain('overload');
  });
});

// A job whose emit has succeeded is not dropped while its sender has it.
import { describe, expect, it } from 'vitest';
import { GwyhQueueFullError, GwyhRecordBuilder } from '../../../lib/index.js';
import { createAppCluster, on, outcomeOf, settle, startApp } from '../delivery/applications.js';

const numbers = length => [...Array(length).keys()];
const MINUTE = 60_000;
const TEXT = 'x'.repeat(30_000);
/** Room for about 130 jobs with that text. */
const SMALL_QUEUE = { maxSendQueueBytes: 4_194_304 };

async function start(options = {}, handlers = []) {
  const cluster = Object.assign(createAppCluster(), { stepMs: 1_000 });
  const shop = await startApp(cluster, 'shop', handlers, { hasDeadLetters: false, ...options });
  async function startWorker(service, extras = { queue: service }, pattern = 'job') {
    const ids = [];
    const handler = on(pattern, extras, ({ id }) => void ids.push(id));
    const worker = await startApp(cluster, service, [handler], { hasDeadLetters: false });
    await cluster.pass(3_000);
    return { ids, stop: () => settle(cluster, worker.app.close()) };
  }
  /** Emits large jobs at once. Returns the ids of those that have succeeded, and the errors of the others. */
  async function flood(count, client = shop.client, pattern = 'job', wrap = data => data) {
    const emits = numbers(count).map(id => outcomeOf(client.emit(pattern, wrap({ id, TEXT }))));
    const outcomes = await settle(cluster, Promise.all(emits));
    const succeeded = numbers(count).filter(id => outcomes[id] === 'done');
    return { succeeded, errors: outcomes.filter(each => each !== 'done') };
  }
  return { cluster, shop, startWorker, flood };
}

it('a group gets the earlier jobs if it starts in the first minute of the cluster, and none if it starts later', async () => {
  const { cluster, shop, startWorker } = await start();
  await startApp(cluster, 'gateway');
  await cluster.pass(20_000);
  for (const id of numbers(3)) shop.client.emit('job', { id });
  await cluster.pass(20_000);
  const mail = await startWorker('mail');
  await cluster.pass(MINUTE);
  shop.client.emit('job', { id: 3 });
  await cluster.pass(5_000);
  const audit = await startWorker('audit');
  expect([mail.ids, audit.ids, shop.warnings]).toEqual([numbers(4), [], []]);
});

it.each([{}, { queue: 'old' }])(
  'no event runs twice if a handler with %j gets a new queue after the first minute',
  async extras => {
    const { cluster, shop, startWorker } = await start();
    const before = await startWorker('mail', extras);
    await cluster.pass(MINUTE);
    for (const id of numbers(3)) shop.client.emit('job', { id });
    await cluster.pass(1_000);
    await before.stop();
    const after = await startWorker('mail', { queue: 'new' });
    shop.client.emit('job', { id: 3 });
    await cluster.pass(1_000);
    expect([before.ids, after.ids]).toEqual([numbers(3), [3]]);
  },
);

describe.each([
  ['a job', { queue: 'mail' }, client => client],
  ["a service client's job", { queue: 'mail' }, client => client.forService('mail')],
  ["a service client's event", {}, client => client.forService('mail')],
])('%s whose only worker has stopped', (_, extras, clientOf) => {
  async function stopWorker(options) {
    const setup = await start(options);
    await (await setup.startWorker('mail', extras)).stop();
    await setup.cluster.pass(1_000);
    return { ...setup, client: clientOf(setup.shop.client) };
  }

  it('runs when a worker returns after nine minutes', async () => {
    const { cluster, shop, client, startWorker } = await stopWorker();
    for (const id of numbers(9)) {
      client.emit('job', { id });
      await cluster.pass(MINUTE);
    }
    expect([(await startWorker('mail', extras)).ids, shop.warnings]).toEqual([numbers(9), []]);
  });

  it('is reported once the worker is forgotten', async () => {
    const { cluster, shop, client } = await stopWorker();
    await cluster.pass(5 * MINUTE);
    client.emit('job', { id: 0 });
    await cluster.pass(5 * MINUTE + 10_000);
    expect(shop.warnings).toEqual([expect.stringMatching(/1 event .* did not run.*GWYH_GROUP_EVENTS_DROPPED/)]);
  });

  it('becomes a dead letter after 30 s if the application stores them', async () => {
    const { cluster, shop, client } = await stopWorker({ hasDeadLetters: true });
    client.emit('job', { id: 0 });
    await cluster.pass(31_000);
    expect(shop.undelivered).toMatchObject([{ data: { id: 0 }, reason: 'noMember' }]);
  });

  it.each([
    ['without keys', undefined],
    [
      'with unequal keys',
      data => new GwyhRecordBuilder(data).setKey(data.id < 190 ? 'busy' : `key ${data.id}`).build(),
    ],
  ])('fails its emit when memory is full, and all others run: %s', async (_keys, wrap) => {
    const { cluster, shop, client, flood, startWorker } = await stopWorker(SMALL_QUEUE);
    const { succeeded, errors } = await flood(200, client, 'job', wrap);
    expect(errors.length).toBeGreaterThan(50);
    expect(errors.every(error => error instanceof GwyhQueueFullError)).toBe(true);
    expect(errors[0].message).toMatch(/Start (a worker of queue group|the service) "mail"/);
    const worker = await startWorker('mail', extras);
    await cluster.pass(5_000, 25);
    expect([worker.ids.toSorted((a, b) => a - b), shop.warnings]).toEqual([succeeded, []]);
  });

  describe.each([false, true])('with dead letters: %s', hasDeadLetters => {
    it.each([
      ['the jobs of a group that has a worker', { queue: 'reports' }, client => client],
      ['the events for a running service', {}, client => client.forService('reports')],
      ['confirmed events', {}, client => client.forService('reports', { confirm: true })],
    ])('makes way for %s', async (_others, others, otherClientOf) => {
      const { cluster, shop, client, flood, startWorker } = await stopWorker({ ...SMALL_QUEUE, hasDeadLetters });
      const reports = await startWorker('reports', others, 'report');
      await flood(200, client);
      expect((await flood(100, otherClientOf(shop.client), 'report')).errors).toEqual([]);
      await cluster.pass(11_000);
      expect(reports.ids).toEqual(numbers(100));
      expect(shop.warnings).toContainEqual(expect.stringMatching(/"mail".*the send queue is full/));
    });
  });

  it.each([
    ['group', { queue: 'reports' }, client => client],
    ['service', {}, client => client.forService('reports')],
  ])('makes way for a %s that is being restarted', async (_others, others, otherClientOf) => {
    const { cluster, shop, client, flood, startWorker } = await stopWorker(SMALL_QUEUE);
    await (await startWorker('reports', others, 'report')).stop();
    await cluster.pass(1_000);
    await flood(200, client);
    expect((await flood(30, otherClientOf(shop.client), 'report')).errors).toEqual([]);
    expect((await startWorker('reports', others, 'report')).ids).toEqual(numbers(30));
  });
});

it.each([
  ['"waitMs"', { expectedGroups: { mail: { patterns: ['job'], waitMs: '40s' } } }, client => client],
  ['"timeoutMs"', {}, client => client.forService('mail', { timeoutMs: 40_000 })],
])('%s still ends the wait', async (_, options, clientOf) => {
  const { cluster, shop, startWorker } = await start(options);
  await (await startWorker('mail')).stop();
  clientOf(shop.client).emit('job', { id: 0 });
  await cluster.pass(39_000);
  expect(shop.warnings).toEqual([]);
  await cluster.pass(2_000);
  expect(shop.warnings).toEqual([expect.stringContaining('did not run')]);
});

it('an emit that finds no room reaches no other handler either, and an expected group keeps its jobs', async () => {
  const { cluster, shop, flood, startWorker } = await start({ ...SMALL_QUEUE, expectedGroups: { mail: ['job'] } });
  const listener = await startWorker('audit', {});
  const succeeded = [];
  for (const id of numbers(200))
    if ((await settle(cluster, outcomeOf(shop.client.emit('job', { id, TEXT })))) === 'done') succeeded.push(id);
  await startWorker('reports', undefined, 'report');
  await flood(100, shop.client, 'report');
  const worker = await startWorker('mail');
  expect(succeeded.length).toBeLessThan(150);
  expect([listener.ids, worker.ids]).toEqual([succeeded, succeeded]);
});

it('a removed group does not keep an event from a group that has a worker', async () => {
  const { cluster, shop, startWorker } = await start(SMALL_QUEUE);
  await (await startWorker('old')).stop();
  const worker = await startWorker('new');
  for (const id of numbers(200))
    expect(await settle(cluster, outcomeOf(shop.client.emit('job', { id, TEXT })))).toBe('done');
  await cluster.pass(1_000);
  expect(worker.ids).toEqual(numbers(200));
});

it.each(['another service', 'the sender', "the group's service"])(
  'a removed group does not keep an event from a plain handler in %s, and its own loss is logged',
  async place => {
    const ownIds = [];
    const ownHandlers = place === 'the sender' ? [on('job', {}, ({ id }) => void ownIds.push(id))] : [];
    const { cluster, shop, startWorker } = await start(SMALL_QUEUE, ownHandlers);
    await (await startWorker('old')).stop();
    const isAddressed = place === "the group's service";
    const { ids } = place === 'the sender' ? { ids: ownIds } : await startWorker(isAddressed ? 'old' : 'search', {});
    const client = isAddressed ? shop.client.forService('old') : shop.client;
    for (const id of numbers(200))
      expect(await settle(cluster, outcomeOf(client.emit('job', { id, TEXT })))).toBe('done');
    await cluster.pass(1_000);
    expect(ids).toEqual(numbers(200));
    expect(shop.warnings).toContainEqual(expect.stringMatching(/"old".*did not run.*no member is running/));
  },
);

it('two stopped groups of one pattern keep the jobs whose emits have succeeded', async () => {
  const { shop, flood, startWorker } = await start(SMALL_QUEUE);
  const groups = ['mail', 'long-term-archive'];
  for (const group of groups) await (await startWorker(group)).stop();
  const { succeeded } = await flood(200);
  for (const group of groups) expect((await startWorker(group)).ids).toEqual(succeeded);
  expect(shop.warnings).toEqual([]);
});

import { expect, it } from 'vitest';
import { GwyhRecordBuilder } from '../../../lib/index.js';
import { ratesBetween, summarize } from '../../../lib/overview/index.js';
import { createAppCluster, on, settle, startApp } from './applications.js';

/** Emits ten times a second for 16 s, and returns what `services` would show of the last four. */
async function observe({ work = () => undefined, extras = {}, emit = client => client.emit('pay', {}), isGone }) {
  const cluster = createAppCluster();
  const shop = await startApp(cluster, 'shop');
  const billing = await startApp(cluster, 'billing', [
    on('pay', { queue: 'q', concurrency: 2, ...extras }, () => work(cluster)),
  ]);
  const audit = await startApp(cluster, 'audit', [on('pay', {}, () => undefined)]);
  await cluster.pass(3_000);
  if (isGone) await settle(cluster, billing.app.close());
  const instances = [shop, audit, ...(isGone ? [] : [billing])];
  const run = async seconds => {
    for (let i = 0; i < 10 * seconds; i++) {
      emit(shop.client, i).subscribe({ error() {} });
      await cluster.pass(100, 50);
    }
    const uptimeMs = cluster.network.now();
    return instances.map(({ node }) => ({
      uptimeMs,
      instance: node.instance,
      statistics: node.statistics(),
    }));
  };
  const [first, last] = [await run(12), await run(4)];
  return summarize(
    instances.map(({ node, host }, i) => ({
      member: { id: node.id, address: host, zone: node.zone, tags: {}, state: 'up' },
      status: last[i],
      rates: ratesBetween(first[i], last[i]),
      advertised: [],
    })),
  );
}

const fail = () => Promise.reject(new Error('declined'));
const toService = (service, pattern, options?) => client => client.forService(service, options).emit(pattern, {});
const withKey = keyOf => (client, i) => client.emit('pay', new GwyhRecordBuilder({}).setKey(keyOf(i)).build());
const taking = ms => cluster => cluster.sleep(ms);
const BUSY_KEY = { work: taking(500), emit: withKey(() => 'c-7') };

it.each([
  ['nothing', {}, {}],
  ['slow handlers with enough slots', { work: cluster => cluster.sleep(8_000), extras: { concurrency: 100 } }, {}],
  [
    'a throwing handler',
    { work: fail, extras: { attempts: 3 } },
    { billing: ['failing handler for pay', '100 % errors', '1 failing'], shop: ['loses pay (failed)', 'retries pay'] },
  ],
  [
    'a throwing handler of confirmed events',
    { work: fail, emit: toService('billing', 'pay', { confirm: true }) },
    { billing: ['failing handler for pay', '100 % errors', '1 failing'], shop: ['loses pay (failed)'] },
  ],
  [
    'a hung handler',
    { work: () => new Promise(() => undefined) },
    { billing: ['stuck handler for pay', '1 behind'], shop: ['backlog of pay'] },
  ],
  [
    'too few workers',
    { work: cluster => cluster.sleep(5_000) },
    { billing: ['too few workers for pay', '1 behind'], shop: ['backlog of pay'] },
  ],
  [
    'a slow handler outside groups',
    { work: cluster => cluster.sleep(1_000), extras: { queue: false } },
    { billing: ['too few workers for pay', '1 behind'] },
  ],
  ['one busy key', BUSY_KEY, { billing: ['busy key "c-7" for pay'], shop: ['backlog of pay'] }],
  [
    'a busy key among others that keep up',
    { work: taking(1_000), extras: { concurrency: 10 }, emit: withKey(i => (i % 4 ? 'c-7' : i)) },
    { billing: ['busy key "c-7" for pay'], shop: ['backlog of pay'] },
  ],
  [
    'too few workers for many keys',
    { work: taking(5_000), emit: withKey(i => i % 20) },
    { billing: ['too few workers for pay'], shop: ['backlog of pay'] },
  ],
  ['an absent group', { isGone: true }, { shop: ['absent queue group q for pay'] }],
  [
    'an absent service',
    { emit: toService('ledger', 'pay', { timeoutMs: 5_000 }) },
    { shop: ['absent service ledger for pay', 'loses pay (noMember)'] },
  ],
  ['a misspelt pattern', { emit: client => client.emit('pya', {}) }, { shop: ['no handler for pya'] }],
  ['the same for one service', { emit: toService('billing', 'pya') }, { shop: ['no handler for pya in billing'] }],
])('with %s, the services have their problems', async (_, fault, expected) => {
  const { services } = await observe(fault);
  const troubled = services.filter(({ problems }) => problems.length > 0);
  expect(Object.fromEntries(troubled.map(({ name, problems }) => [name, problems.map(({ text }) => text)]))).toEqual(
    expected,
  );
});

it.each([
  ['everyone', {}, { billing: 10, audit: 10 }],
  ['one service', { emit: toService('billing', 'pay') }, { billing: 10 }],
  ['one service, confirmed', { emit: toService('audit', 'pay', { confirm: true }) }, { audit: 10 }],
  ['everyone, of whom one hangs', { work: () => new Promise(() => undefined) }, { billing: 0, audit: 10 }],
])('the arrows of events for %s show what flows', async (_, traffic, expected) => {
  const { flows } = await observe(traffic);
  expect(Object.fromEntries(flows.map(({ to, figures }) => [to, Math.round(figures.perSecond)]))).toEqual(expected);
});

it.each([
  ['keep up', {}, { backlog: 0, emittedPerSecond: 10, finishedPerSecond: 10 }],
  ['wait for a key', BUSY_KEY, { backlog: 128, emittedPerSecond: 10, finishedPerSecond: 2 }],
  ['wait for a slot', { work: taking(500) }, { backlog: 96, emittedPerSecond: 10, finishedPerSecond: 4 }],
  ['fail', { work: fail }, { backlog: 0, emittedPerSecond: 10, finishedPerSecond: 0 }],
  [
    'are for another service',
    { emit: toService('audit', 'pay') },
    { backlog: 0, emittedPerSecond: 0, finishedPerSecond: 0 },
  ],
])('the workload of a service shows events that %s', async (_, fault, { backlog, ...rates }) => {
  const { services } = await observe(fault);
  const { workload } = services.find(({ name }) => name === 'billing');
  expect(workload).toMatchObject(rates);
  expect(Math.abs(workload.backlog - backlog)).toBeLessThanOrEqual(2);
});

it('the events of one key for an absent service need one worker, and finish nowhere', async () => {
  const record = new GwyhRecordBuilder({}).setKey('c-7').build();
  const { services, deliveries } = await observe({ emit: client => client.forService('ledger').emit('pay', record) });
  expect(deliveries).toMatchObject([{ waiting: 1, waitingForKey: 159, busiestKey: { key: 'c-7', waiting: 159 } }]);
  expect(services[0]).toMatchObject({
    problems: [{ text: 'absent service ledger for pay' }],
    workload: { backlog: 160, emittedPerSecond: 10, finishedPerSecond: 0 },
  });
});

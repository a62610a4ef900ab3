import { expect, it } from 'vitest';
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
      emit(shop.client).subscribe({ error() {} });
      await cluster.pass(100, 50);
    }
    const uptimeMs = cluster.network.now();
    return instances.map(({ node }) => ({ uptimeMs, instance: node.instance, statistics: node.statistics() }));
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

import { describe, expect, it, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhHealthIndicator } from '../../../lib/index.js';
import { GWYH_VISITOR } from '../../../lib/runtime/index.js';
import { DNS_NAME, NodeCluster } from '../../support/nodes/node-cluster.js';
import { createAppCluster, startApp } from '../../simulation/delivery/applications.js';

const TOOLS = [{ zone: GWYH_VISITOR }, { tags: { [GWYH_VISITOR]: 'watch' } }, { observer: true }];
const reasonsOf = ({ missed }) => missed.map(({ reason }) => reason);

/** Starts an instance whose lookup of its seeds takes this long. */
async function startDelayed(cluster, delayMs, options = {}) {
  const hosts = cluster.running.map(({ host }) => host);
  const instance = cluster.createInstance({ peers: DNS_NAME, ...options });
  const answer = cluster.sleep(delayMs).then(() => hosts);
  instance.network.resolve = name => (name === DNS_NAME ? answer : Promise.resolve([name]));
  await instance.node.start();
  return instance;
}

async function startCluster(size) {
  const cluster = new NodeCluster();
  await cluster.add(size);
  await cluster.pass(30_000);
  return cluster;
}

describe('a first join', () => {
  it.each([
    [0, []],
    [4_500, []],
    [5_500, ['lost']],
    [600_000, ['lost']],
  ])('after %i ms raises missed with %j', async (delayMs, reasons) => {
    const cluster = await startCluster(3);
    await startDelayed(cluster, delayMs);
    await cluster.pass(delayMs + 30_000);
    expect(cluster.isWhole).toBe(true);
    expect(cluster.instances.map(reasonsOf)).toEqual([[], [], [], reasons]);
  });

  it('is reported once, also if the instance is cut off later', async () => {
    const cluster = await startCluster(2);
    const late = await startDelayed(cluster, 12_000);
    await cluster.pass(20_000);
    cluster.isolate(late.node);
    expect(await cluster.until(() => late.node.members().length === 0)).toBe(true);
    cluster.network.heal();
    await cluster.converge();
    expect(late.warnings.filter(line => line.startsWith('Missed'))).toEqual([expect.stringContaining('took 12 s')]);
  });

  it.each([
    [0, []],
    [20_000, ['lost']],
  ])('of a lone instance, whose peer takes %i ms, raises missed with %j on both', async (delayMs, reasons) => {
    const cluster = await startCluster(1);
    await startDelayed(cluster, delayMs);
    await cluster.pass(delayMs + 10_000);
    expect(cluster.instances.map(reasonsOf)).toEqual([reasons, reasons]);
  });

  it('with another outsider is reported when the older instances appear', async () => {
    const cluster = await startCluster(2);
    const late = await startDelayed(cluster, 60_000);
    await cluster.pass(30_000);
    await cluster.start({ peers: late.host });
    await cluster.pass(20_000);
    expect([late.node.isReady, late.missed]).toEqual([true, []]);
    await cluster.pass(120_000);
    expect(cluster.instances.map(reasonsOf)).toEqual([[], [], ['lost'], []]);
  });

  it.each(TOOLS)('of a tool with %j raises nothing on either side', async options => {
    const cluster = await startCluster(1);
    const tool = await startDelayed(cluster, 20_000, options);
    await cluster.pass(30_000);
    expect([tool.node.members().length, cluster.missed]).toEqual([1, []]);
  });

  it('is reported to channels, and flushes a cache once', async () => {
    const cluster = await startCluster(2);
    const late = await startDelayed(cluster, 10_000);
    const onMissed = vi.fn<() => void>();
    late.node.channel('plain', { onMissed });
    late.node.channel('ahead', { onMissed, sendAhead: true });
    const cache = new GwyhCache(late.node, { ttlMs: Infinity });
    await cache.wrap('before', () => 1);
    await cluster.until(() => late.node.isReady);
    await cache.wrap('after', () => 1);
    await cluster.pass(10_000);
    expect(onMissed).toHaveBeenCalledTimes(2);
    expect([cache.has('before'), cache.has('after'), cache.stats().flushes]).toEqual([false, true, 1]);
  });

  it('raises nothing if connected instances wait 5 s for each other to be ready', async () => {
    let slowStarts = 0;
    for (let seed = 1; seed <= 5; seed++) {
      const cluster = new NodeCluster(seed);
      await Promise.all(Array.from({ length: 5 }, () => cluster.start({ peers: '10.0.0.1', subscriptions: 1 })));
      await cluster.network.run(5_000);
      if (!cluster.isWhole) slowStarts++;
      await cluster.network.run(5_000);
      expect([cluster.isWhole, cluster.missed]).toEqual([true, []]);
    }
    expect(slowStarts).toBeGreaterThan(0);
  });
});

const check = ({ app }, requireJoin = true) => app.get(GwyhHealthIndicator).check({ requireJoin });
const down = cause => ({ status: 'down', reason: expect.stringContaining(cause) });

describe('check({ requireJoin: true })', () => {
  it('names the cause until the node has joined, and stays up for the last survivor', async () => {
    const cluster = createAppCluster();
    const first = await startApp(cluster, 'shop');
    const pod = await startApp(cluster, 'shop', [], { peers: DNS_NAME });
    expect(check(pod).status).toBe('down');
    await cluster.pass(6_000);
    expect(check(pod)).toMatchObject(down(`No address was found for the seeds (${DNS_NAME}`));
    expect([false, 'false', 'true'].map(flag => check(pod, flag).status)).toEqual(['up', 'up', 'down']);
    cluster.network.names.set(DNS_NAME, ['10.9.9.9']);
    await cluster.pass(6_000);
    expect(check(pod)).toMatchObject(down('No response from the seeds'));
    cluster.network.names.set(DNS_NAME, [first.host]);
    await cluster.pass(6_000);
    expect(check(pod).status).toBe('up');
    first.crash();
    await cluster.pass(60_000, 500);
    expect(check(pod)).toMatchObject({ status: 'up', members: 0 });
  });

  it('is up for a single replica that is listed beside a dead address, also after DNS has failed', async () => {
    const cluster = createAppCluster();
    cluster.network.names.set(DNS_NAME, ['10.9.9.1', '10.9.9.9']);
    const pod = await startApp(cluster, 'shop', [], { bind: '10.9.9.1', peers: DNS_NAME });
    await cluster.pass(100);
    cluster.network.names.delete(DNS_NAME);
    await cluster.pass(12_000);
    expect(check(pod).status).toBe('up');
  });

  it.each([
    ['up', 'without peers', undefined],
    ['up', 'with an empty list', []],
    ['down', 'while a provider lists nothing', async () => []],
  ])('is %s %s', async (status, _, peers) => {
    const cluster = createAppCluster();
    const pod = await startApp(cluster, 'shop', [], { peers });
    await cluster.pass(1_000);
    expect(check(pod).status).toBe(status);
  });

  it.each(TOOLS)('stays down during the visit of a tool with %j', async options => {
    const cluster = createAppCluster();
    const pod = await startApp(cluster, 'shop', [], { peers: '10.9.9.9' });
    await cluster.start(options);
    await cluster.pass(8_000);
    expect(check(pod)).toMatchObject({ status: 'down', members: 1 });
  });
});

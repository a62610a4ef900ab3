import { expect, it, onTestFinished } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const MINUTE = 60_000;
const HOSTS = ['10.9.0.1', '10.9.0.2', '10.9.0.3'];
const ROWS = Array.from({ length: 20 }, (_, i) => `row:${i}`);

/** Replicas with fixed peers, and caches without options. Each row's value is the time of its load. */
async function start(hosts = HOSTS, peers = HOSTS) {
  const cluster = new NodeCluster(1, { defaults: () => ({ service: 'shop', peers }) });
  const now = () => cluster.network.now();
  performance.now = () => 1 + now();
  onTestFinished(() => void delete performance.now);
  const instances = [];
  for (const host of hosts) instances.push(await cluster.start({ bind: `${host}:6969` }));
  const caches = instances.map(({ node }) => new GwyhCache(node));
  await cluster.pass(10_000, 1_000);
  /** Reads every two seconds, and returns the age of the oldest row that was served. */
  async function readFor(ms, readers = caches) {
    let oldestMs = 0;
    for (const end = now() + ms; now() < end; await cluster.pass(2_000, 1_000)) {
      const loadedAt = await Promise.all(readers.flatMap(cache => ROWS.map(key => cache.wrap(key, now))));
      oldestMs = Math.max(oldestMs, now() - Math.min(...loadedAt));
    }
    return oldestMs;
  }
  return { cluster, instances, caches, readFor };
}

it('in a partition of five minutes, neither side serves a row that is a minute old', async () => {
  const { cluster, instances, readFor } = await start();
  cluster.isolate(instances[0].node);
  expect(await readFor(5 * MINUTE)).toBeLessThan(MINUTE);
});

it('after a kill, no row is a minute old, and the loads fall the longer the replica is missing', async () => {
  const { instances, caches, readFor } = await start();
  const [survivor] = caches;
  instances[2].crash();
  expect(await readFor(5 * MINUTE, [survivor])).toBeLessThan(MINUTE);
  const loadsAtFirst = survivor.stats().loads;
  expect(await readFor(15 * MINUTE, [survivor])).toBeLessThan(3 * MINUTE);
  expect(survivor.stats().loads - loadsAtFirst).toBeLessThan(2 * loadsAtFirst);
});

it.each([
  ['has reached none of its other seeds keeps expiring', HOSTS, ms => ms < MINUTE],
  ['is its only seed keeps', HOSTS.slice(0, 1), ms => ms > 2 * MINUTE],
])('an instance that %s its rows', async (_name, peers, isExpected) => {
  const { readFor } = await start(HOSTS.slice(0, 1), peers);
  expect(await readFor(3 * MINUTE)).toSatisfy(isExpected);
});

it.each([
  ['an even split', { size: 4, cutOff: 2, leaving: 1, partitionMs: 20_000 }],
  ['the isolation of one replica, which forgets all others', { size: 4, cutOff: 1, leaving: 2, partitionMs: 90_000 }],
  ['a split with one survivor on its other side', { size: 24, cutOff: 21, leaving: 2, partitionMs: 30_000 }],
  ['a split with more leaves than fit a datagram', { size: 40, cutOff: 3, leaving: 32, partitionMs: 60_000 }],
])('replicas that have left during %s are not missed after it, despite packet loss', async (_name, scenario) => {
  const { size, cutOff, leaving, partitionMs } = scenario;
  const hosts = Array.from({ length: size }, (_, i) => `10.9.0.${i + 1}`);
  const { cluster, instances, caches, readFor } = await start(hosts, hosts.slice(0, 1));
  cluster.network.partition(hosts.slice(0, cutOff));
  await cluster.pass(12_000, 1_000);
  for (const { node } of instances.slice(-leaving)) await cluster.outcome(node.close());
  await cluster.pass(partitionMs - 12_000, 1_000);
  cluster.network.conditions = () => ({ latencyMs: 1, loss: 0.1 });
  cluster.network.heal();
  await cluster.pass(MINUTE, 1_000);
  cluster.network.conditions = () => ({ latencyMs: 1 });
  await cluster.pass(90_000, 1_000);
  const readers = caches.slice(0, cutOff);
  await readFor(2 * MINUTE, readers);
  expect(readers.map(cache => cache.stats().loads)).toEqual(readers.map(() => ROWS.length));
});

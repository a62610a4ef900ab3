// Each of these stories once lost state, or brought a deleted key back.
import { expect, it } from 'vitest';
import { createStoreCluster, readAll } from '../../support/nodes/store-cluster.js';

const entriesOf = (count: number, value: unknown) => Array.from({ length: count }, (_, i) => ({ key: `${i}`, value }));
const readKeys = (cache, entries) => cache.mget(entries.map(({ key }) => key));
const countHeld = async (instance, entries) =>
  (await instance.call(cache => readKeys(cache, entries))).filter(Boolean).length;

it('a new replica waits for a source that pauses during the copy', async () => {
  const cluster = createStoreCluster(1, { latencyMs: 5 });
  const [old] = await cluster.startReplicas(1);
  const entries = entriesOf(300, 'x'.repeat(10_000));
  await old.call(cache => cache.mset(entries));
  const next = await cluster.start();
  const values = next.begin(cache => readKeys(cache, entries));
  for (const bytes of [200_000, 800_000, 1_400_000, 2_000_000]) {
    await cluster.network.runUntil(() => old.node.metrics().bytesSent > bytes, 5_000);
    old.freeze(2_200);
    await cluster.network.run(2_200);
  }
  expect((await cluster.network.until(values)).filter(Boolean)).toHaveLength(300);
  expect(next.warnings.filter(line => line.includes('KEYV'))).toEqual([]);
});

it.each([0, 2])('a replica whose start computes for 6 s, from ms %i on, gets its copy', async afterMs => {
  const cluster = createStoreCluster();
  const [old] = await cluster.startReplicas(1);
  await old.call(cache => cache.set('k', 1));
  const next = await cluster.start();
  const first = next.begin(cache => cache.get('k'));
  await cluster.network.run(afterMs);
  next.freeze(6_000);
  const value = await cluster.network.until(first);
  await cluster.pass(30_000, 50);
  expect([value, ...(await readAll([next], 'k'))]).toEqual([1, 1]);
});

it('a script that exits after a backlog of writes has delivered them all', async () => {
  const cluster = createStoreCluster(1, { latencyMs: 40 });
  const [replica, script] = await cluster.startReplicas(2);
  const entries = entriesOf(600, 'x'.repeat(20_000));
  await script.call(cache => cache.mset(entries));
  script.close();
  await cluster.pass(20_000, 50);
  expect(await countHeld(replica, entries)).toBe(600);
});

it.each([2, 3])('a writer among %i that dies in a backlog leaves each key its old or its new value', async count => {
  const cluster = createStoreCluster();
  const [writer, other] = await cluster.startReplicas(count);
  await writer.call(cache => cache.mset(entriesOf(100, 'old')));
  const entries = entriesOf(100, 'x'.repeat(20_000));
  void writer.begin(cache => cache.mset(entries));
  await cluster.network.run(2);
  writer.crash();
  const atOnce = await countHeld(other, entries);
  await cluster.pass(90_000, 50);
  expect([atOnce, await countHeld(other, entries)]).toEqual([100, 100]);
});

it.each(['del', 'clear'])("a replica that hears late of another service's %s() keeps a later set()", async method => {
  const cluster = createStoreCluster();
  const [a, late] = await cluster.startReplicas(2);
  const [admin] = await cluster.startReplicas(1, { service: 'admin' });
  await a.call(cache => cache.set('k', 'old'));
  cluster.cut(admin, late);
  await admin.call(cache => cache[method]('k'));
  await cluster.network.run(5);
  await a.call(cache => cache.set('k', 'new'));
  cluster.network.heal();
  await cluster.pass(10_000, 50);
  expect(await readAll([a, late], 'k')).toEqual(['new', 'new']);
});

it.each(['del', 'clear'])("another service's %s() removes state although its clock is behind", async method => {
  const cluster = createStoreCluster();
  const replicas = await cluster.startReplicas(2);
  const [admin] = await cluster.startReplicas(1, { service: 'admin', skewMs: -8_000 });
  await replicas[0].call(cache => cache.set('k', 'old'));
  await admin.call(cache => cache[method]('k'));
  await cluster.network.run(20);
  expect(await readAll(replicas, 'k')).toEqual([undefined, undefined]);
});

it.each([0, 20])('a deploy and %i pages during a partition do not bring a deleted key back', async pages => {
  const cluster = createStoreCluster();
  const [a, b, apart] = await cluster.startReplicas(3, { store: { maxBytes: 100_000 } });
  await a.call(cache => cache.set('session', 'ann'));
  cluster.isolate(apart.node);
  await cluster.pass(30_000, 50);
  await a.call(cache => cache.del('session'));
  for (let i = 0; i < pages; i++) await a.call(cache => cache.wrap(`page:${i}`, () => 'x'.repeat(10_000)));
  await cluster.pass(20_000, 500);
  const next = await cluster.startReplica();
  for (const old of [a, b]) old.close();
  await cluster.pass(180_000, 500);
  cluster.network.heal();
  await cluster.start({ service: 'seed', peers: [next, apart].map(({ host }) => `${host}:6969`) });
  await cluster.pass(40_000, 50);
  expect(await readAll([next, apart], 'session')).toEqual([undefined, undefined]);
});

it('state survives when 24 replicas start at once beside one, and all but one of them stop at once', async () => {
  const cluster = createStoreCluster();
  const [old] = await cluster.startReplicas(1);
  const entries = entriesOf(50, 'v');
  await old.call(cache => cache.mset(entries));
  const all = await Promise.all(Array.from({ length: 23 }, () => cluster.startReplica()));
  await all[3].call(cache => cache.set('k', 1));
  expect(await readAll(all, 'k')).toEqual(Array(23).fill(1));
  for (const each of all) expect(await countHeld(each, entries)).toBe(50);
  for (const each of [old, ...all.slice(1)]) each.close();
  await cluster.network.run(50);
  expect(await cluster.timed(() => all[0].call(cache => cache.set('k', 2)))).toBeLessThan(100);
  expect([await countHeld(all[0], entries), cluster.warnings]).toEqual([50, []]);
});

it('a new replica does not replay the old deletions of another service', async () => {
  const cluster = createStoreCluster();
  const [a] = await cluster.startReplicas(1);
  const [admin] = await cluster.startReplicas(1, { service: 'admin' });
  await admin.call(cache => Promise.all([cache.del('k'), cache.clear()]));
  await cluster.network.run(20);
  await a.call(cache => cache.set('k', 1));
  const next = await cluster.startReplica();
  await admin.call(cache => cache.del('other'));
  await cluster.network.run(5_000);
  expect(await readAll([a, next], 'k')).toEqual([1, 1]);
});

it('a set() reaches all replicas if its own forgets the expired value between the miss and the set()', async () => {
  const cluster = createStoreCluster();
  const replicas = await cluster.startReplicas(2);
  const entries = entriesOf(100, 'first').map(entry => ({ ...entry, ttl: 60_000 }));
  const wait = (ms: number) => new Promise(resolve => cluster.network.schedule(cluster.network.now() + ms, resolve));
  // Each replica releases expired values in its own rhythm.
  cluster.network.conditions = () => ({ latencyMs: 200 });
  await replicas[0].call(cache => cache.mset(entries));
  cluster.network.conditions = () => ({ latencyMs: 0.5 });
  await cluster.network.run(60_000);
  const renewals = entries.map(({ key }, i) =>
    replicas[0].begin(async cache => {
      await cache.get(key);
      await wait(i * 50);
      await cache.set(key, 'second');
    }),
  );
  await cluster.network.until(Promise.all(renewals));
  await cluster.network.run(5_000);
  expect([await countHeld(replicas[0], entries), await countHeld(replicas[1], entries)]).toEqual([100, 100]);
});

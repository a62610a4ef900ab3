import { describe, expect, it } from 'vitest';
import { DNS_NAME } from '../../support/nodes/node-cluster.js';
import { createStoreCluster, readAll } from '../../support/nodes/store-cluster.js';

async function start(count = 3) {
  const cluster = createStoreCluster();
  const replicas = await cluster.startReplicas(count);
  await replicas[0].call(async cache => {
    await cache.mset(['kept', 'changed', 'deleted'].map(key => ({ key, value: 'old' })));
    await cache.wrap('loaded', () => 'old');
  });
  return { cluster, replicas, network: cluster.network };
}

const change = cache => Promise.all([cache.set('changed', 'new'), cache.del('deleted')]);
const readState = instance => instance.call(cache => cache.mget(['kept', 'changed', 'deleted']));
const CHANGED = ['old', 'new', undefined];

it.each(['crash', 'stall'])('after the %s of a replica, one write waits for a second, and no other', async fault => {
  const { cluster, replicas } = await start();
  replicas[2][fault]();
  const waits = [];
  for (let i = 0; i < 150; i++) {
    waits.push(await cluster.timed(() => replicas[0].call(cache => cache.set('k', i))));
    await cluster.network.run(100);
  }
  expect(waits.filter(ms => ms > 50).map(Math.round)).toEqual([1_000]);
  expect(await readAll(replicas.slice(0, 2), 'k')).toEqual([149, 149]);
});

it('a replica behind a slow link delays one write, and still gets all', async () => {
  const { cluster, replicas, network } = await start();
  network.conditions = (_from, to) => ({ latencyMs: to.address === replicas[2].host ? 1_200 : 0.5 });
  const waits = [];
  for (let i = 0; i < 30; i++) {
    waits.push(await cluster.timed(() => replicas[0].call(cache => cache.set('k', i))));
    await network.run(200);
  }
  await network.run(5_000);
  expect([waits.filter(ms => ms > 50).length, await readAll(replicas, 'k')]).toEqual([1, [29, 29, 29]]);
});

it.each([900, 3_000, 30_000, 200_000])('the first read after a pause of %i ms is current', async pauseMs => {
  const { cluster, replicas, network } = await start();
  replicas[2].stall();
  await cluster.pass(pauseMs / 2, 50);
  void replicas[0].begin(change);
  await cluster.pass(pauseMs / 2, 50);
  const first = replicas[2].cache.mget(['kept', 'changed', 'deleted']);
  replicas[2].resume();
  expect(await network.until(first)).toEqual(CHANGED);
  await replicas[1].call(cache => cache.set('k', 1));
  expect(await readAll(replicas, 'k')).toEqual([1, 1, 1]);
});

it('replicas whose every turn is long do not pile up repairs, and recover', async () => {
  const { replicas, network } = await start();
  await replicas[0].call(cache => cache.mset(Array.from({ length: 3_000 }, (_, i) => ({ key: `${i}`, value: i }))));
  await network.run(10_000);
  const running = () => Math.max(...replicas.map(({ node }) => node.metrics().requestsRunning));
  let most = 0;
  for (let turn = 0; turn < 20; turn++) {
    for (const replica of replicas) replica.freeze(1_000);
    if (turn === 15) void replicas[0].begin(change);
    await network.run(1_000.1);
    most = Math.max(most, running());
  }
  expect(most).toBeLessThanOrEqual(12);
  await network.run(10_000);
  expect(running()).toBe(0);
  for (const replica of replicas) expect(await readState(replica)).toEqual(CHANGED);
});

it.each([
  ['has long turns', { latencyMs: 0.5, turnMs: 1_000, bytes: 0 }],
  ['is far away', { latencyMs: 40, turnMs: 0, bytes: 5_000 }],
])(
  'a replica that %s never misses state that is rewritten all the time',
  async (_name, { latencyMs, turnMs, bytes }) => {
    const { replicas, network } = await start();
    const [writer, , reader] = replicas;
    network.conditions = () => ({ latencyMs });
    const reads = [];
    for (let step = 0; step < 300; step++) {
      if (turnMs > 0 && step % 50 === 0) reader.freeze(turnMs);
      void writer.begin(cache => cache.set('changed', [step, 'x'.repeat(bytes)]));
      reads.push(reader.begin(cache => cache.get('changed')));
      await network.run(20.002);
    }
    const values = await network.until(Promise.all(reads));
    expect(values.filter(value => value === undefined)).toHaveLength(0);
  },
);

it('a value that waits in a paused replica does not outlive its TTL', async () => {
  const { replicas, network } = await start();
  replicas[2].freeze(500);
  await replicas[0].call(cache => cache.set('changed', 'brief', 100));
  await network.run(1);
  expect(await readAll(replicas, 'changed')).toEqual([undefined, undefined, undefined]);
});

it("a writer's first value does not outlive its TTL in a paused replica either", async () => {
  const cluster = createStoreCluster();
  const replicas = await cluster.startReplicas(2);
  replicas[1].freeze(500);
  await replicas[0].call(cache => cache.set('k', 'brief', 100));
  await cluster.network.run(1);
  expect(await readAll(replicas, 'k')).toEqual([undefined, undefined]);
});

it('a write that reached only one replica before its writer died reaches all', async () => {
  const { cluster, replicas, network } = await start();
  const [writer, reached, other] = replicas;
  cluster.cut(writer, other);
  void writer.begin(change);
  await network.run(0.7);
  writer.crash();
  await cluster.pass(20_000, 50);
  expect([await readState(reached), await readState(other)]).toEqual([CHANGED, CHANGED]);
});

it('both sides of a partition serve, and merge their changes afterwards', async () => {
  const { cluster, replicas, network } = await start();
  cluster.isolate(replicas[2].node);
  await cluster.pass(30_000, 50);
  await replicas[0].call(change);
  await replicas[2].call(cache => cache.set('apart', 1));
  expect(await readState(replicas[2])).toEqual(['old', 'old', 'old']);
  await cluster.pass(120_000, 500);
  network.heal();
  await cluster.pass(40_000, 50);
  for (const replica of replicas) expect(await readState(replica)).toEqual(CHANGED);
  expect(await readAll(replicas, 'apart')).toEqual([1, 1, 1]);
});

it('a replica that sleeps through a whole deploy finds the new ones by their name, and merges with them', async () => {
  const cluster = createStoreCluster();
  const options = { peers: [`${DNS_NAME}:6969`] };
  const [sleeper, ...replaced] = await cluster.startReplicas(3, options);
  await sleeper.call(cache => cache.mset(['kept', 'changed', 'deleted'].map(key => ({ key, value: 'old' }))));
  sleeper.stall();
  await cluster.pass(10_000, 50);
  for (const old of replaced) {
    await cluster.startReplica(options);
    old.close();
  }
  await cluster.running.at(-1).call(change);
  await cluster.pass(20_000, 50);
  sleeper.resume();
  await sleeper.call(cache => cache.set('apart', 1));
  expect(await cluster.until(() => cluster.isWhole, 5_000)).toBe(true);
  await cluster.pass(1_000, 50);
  for (const replica of cluster.running) expect(await readState(replica)).toEqual(CHANGED);
  expect(await readAll(cluster.running, 'apart')).toEqual([1, 1, 1]);
});

it('a rolling deploy keeps state and loaded values, and logs no warning', async () => {
  const { cluster, replicas } = await start();
  for (const old of replicas) {
    await cluster.startReplica();
    old.close();
    await cluster.network.run(500);
  }
  for (const key of ['kept', 'loaded']) expect(await readAll(cluster.running, key)).toEqual(['old', 'old', 'old']);
  expect(cluster.warnings).toEqual([]);
});

it('a script that exits right after its set() has reached all replicas', async () => {
  const { cluster, replicas } = await start();
  const script = cluster.createInstance();
  await script.call(change);
  script.crash();
  for (const replica of replicas) expect(await readState(replica)).toEqual(CHANGED);
});

describe('a replica that starts', () => {
  it('does not wait if it is the first, or starts together with the others', async () => {
    const cluster = createStoreCluster();
    expect(await cluster.timed(() => cluster.startReplica({ service: 'other' }))).toBe(0);
    expect(await cluster.timed(() => Promise.all([1, 2, 3].map(() => cluster.startReplica())))).toBeLessThan(500);
    await cluster.running[1].call(cache => cache.set('k', 1));
    expect([await readAll(cluster.running, 'k'), cluster.warnings]).toEqual([[undefined, 1, 1, 1], []]);
  });

  it('takes its copy from another replica if its source dies', async () => {
    const { cluster, replicas, network } = await start(2);
    const entries = Array.from({ length: 200 }, (_, i) => ({ key: `${i}`, value: 'x'.repeat(10_000) }));
    await replicas[0].call(cache => cache.mset(entries));
    const next = await cluster.start();
    const sent = () => replicas.map(({ node }) => node.metrics().bytesSent);
    const before = sent();
    const findSource = () => replicas.find((_, i) => sent()[i] > before[i] + 200_000);
    const values = next.begin(cache => cache.mget(entries.map(({ key }) => key)));
    await network.runUntil(findSource, 1_000);
    findSource().crash();
    expect((await network.until(values)).filter(Boolean)).toHaveLength(200);
  });

  it('waits 5 s for seeds that do not answer, says so, and merges later', async () => {
    const { cluster, network } = await start(2);
    const lines = [];
    const logger = { log: line => lines.push(line), warn() {}, error() {} };
    network.partition(cluster.running.map(({ host }) => host));
    expect(await cluster.timed(() => cluster.startReplica({ logger }))).toBeCloseTo(5_000, -2);
    expect(lines.filter(line => line.includes('starts empty'))).toHaveLength(1);
    network.heal();
    await cluster.pass(20_000, 50);
    expect(await readAll(cluster.running, 'kept')).toEqual(['old', 'old', 'old']);
  });
});

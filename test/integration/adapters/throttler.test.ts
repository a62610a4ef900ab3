import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhThrottlerStorage } from '../../../lib/adapters/throttler/index.js';
import { LoopbackCluster, pause, SOCKETS } from '../../support/nodes/loopback-cluster.js';
import { testBursts } from './throttler-suite.js';

const hit = (storage, caller = 'ann') => storage.increment(caller, 600_000, 10, 600_000, 'default');

function createCluster(offloads?) {
  vi.stubEnv('VITEST_WORKER_ID', undefined);
  const cluster = new LoopbackCluster(offloads);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    return cluster.close();
  });
  return cluster;
}

it('does not hold up the start of an instance that is alone', async () => {
  const storage = new GwyhThrottlerStorage(await createCluster().add());
  expect(await Promise.race([storage.onApplicationBootstrap(), pause(500).then(() => 'waiting')])).toBeUndefined();
});

it('holds up the start of a replica until it has the counts', async () => {
  const cluster = createCluster();
  const first = new GwyhThrottlerStorage(await cluster.add());
  for (let i = 0; i < 11; i++) await hit(first);
  const second = new GwyhThrottlerStorage(await cluster.add());
  await second.onApplicationBootstrap();
  expect(await hit(second)).toMatchObject({ isBlocked: true, totalHits: 11 });
});

describe.each(SOCKETS)('on %s', (_, offloads) => {
  it('counts a hit before a request that follows it at once on another replica', async () => {
    const cluster = createCluster(offloads);
    const storages = [];
    for (let i = 0; i < 3; i++) storages.push(new GwyhThrottlerStorage(await cluster.add()));
    await cluster.ready();
    // The replicas learn who listens, and open their sessions.
    for (let i = 0; i < 30; i++) await pause(20).then(() => hit(storages[i % 3], `early ${i}`));

    for (const caller of ['ann', 'bob', 'eve']) {
      const totals = [];
      for (let i = 0; i < 11; i++) {
        await new Promise(setImmediate);
        totals.push((await hit(storages[i % 3], caller)).totalHits);
      }
      expect(totals).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]);
    }
  });

  it('has sent a hit to another replica when it admits the request, since a crash may follow', async () => {
    const cluster = createCluster(offloads);
    const [storage] = [await cluster.add(), await cluster.add()].map(node => new GwyhThrottlerStorage(node));
    await cluster.ready();
    await storage.onApplicationBootstrap();

    for (let caller = 0; caller < 20; caller++) {
      await pause(20);
      const sentBefore = cluster.nodes[0].metrics().datagramsSent;
      await hit(storage, `caller ${caller}`);
      expect(cluster.nodes[0].metrics().datagramsSent).toBeGreaterThan(sentBefore);
    }
  });
});

testBursts(3);

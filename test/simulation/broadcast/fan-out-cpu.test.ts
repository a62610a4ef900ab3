import { expect, it, onTestFinished } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { mix } from '../../../lib/engine/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { ThrottledCpu } from '../../programs/simulator/nodes/cpu.js';
import { EventLoop } from '../../programs/simulator/nodes/event-loop.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { startQuotaFleet } from '../../support/nodes/quota-fleet.js';
import { floodReasonsOf, startFleet } from './fan-out-fleet.js';

const SLOT_MS = 10;

/** When a host that computes in half of its slots, chosen at random, next reads its sockets. */
function freeAt(host, now) {
  const phase = 0.37 * host;
  let slot = Math.floor(now / SLOT_MS + phase);
  while (mix(1_009 * slot + host) % 2 === 0) slot++;
  return Math.max(now, (slot - phase) * SLOT_MS);
}

async function startThrottledFleet(options = {}) {
  let cpu;
  function optionsOf(host, network) {
    cpu ??= new ThrottledCpu(network, new SeededRandom(1));
    return { network: new EventLoop(network, cpu, host).network };
  }
  const fleet = await startFleet({ ...options, optionsOf });
  function endThrottling() {
    cpu.requestTurn = (_host, turn) => fleet.network.schedule(fleet.network.now(), turn);
  }
  return Object.assign(fleet, { endThrottling });
}

it('under 0.2 % of the reads just after a write are stale among 24 half-busy replicas', async () => {
  const random = new SeededRandom(1);
  const paths = { arrival: (_from, _to, _bytes, now) => now + 0.3, received: (host, _bytes, now) => freeAt(host, now) };
  const cluster = new NodeCluster(1, { paths, defaults: () => ({ service: 'shop' }) });
  const { network } = cluster;
  performance.now = () => 1 + network.now();
  onTestFinished(() => void delete performance.now);
  const caches = [];
  await cluster.add(24, node => caches.push(new GwyhCache(node)));
  const hosts = cluster.instances.map(({ endpoint }) => network.numberOf(endpoint));

  const versions = new Map();
  const read = (cache, key) => cache.wrap(key, async () => versions.get(key) ?? 0);
  const areStale = [];
  for (let write = 0; write < 500; write++) {
    const key = `row:${write}`;
    await network.until(Promise.all(caches.map(cache => read(cache, key))));
    versions.set(key, 1);
    void caches[random.below(caches.length)].invalidate(key);
    // The user's next request takes 3 ms, and waits for the same event loop as the invalidation.
    for (const [i, cache] of caches.entries()) {
      const readAgain = () => read(cache, key).then(version => write >= 300 && areStale.push(version === 0));
      network.schedule(freeAt(hosts[i], network.now() + 3) + 0.01, readAgain);
    }
    await network.run(100);
  }
  expect(areStale.length).toBeGreaterThan(4_700);
  expect(areStale.filter(Boolean).length / areStale.length).toBeLessThan(0.002);
});

it.each([0.5, 0.25])('24 replicas keep fanning out with %f ms of CPU in 100, and recover at once', async quotaMs => {
  const { cluster, run, shareWithin } = await startQuotaFleet({ replicas: 24 });
  await run(15);
  await run(40, quotaMs);
  expect(floodReasonsOf(cluster.nodes).filter(reason => reason !== 'connecting')).toEqual([]);
  await run(3);
  const { events, datagrams } = await run(10);
  await cluster.pass(1_000);
  expect(shareWithin(events, 100)).toBeGreaterThan(0.99);
  expect((24 * 10 * datagrams) / events.length / 23).toBeLessThan(1.5);
});

it('hosts that always stall do not take a wide network for a near one', async () => {
  const fleet = await startThrottledFleet({ size: 18, conditions: () => ({ latencyMs: 10 }) });
  await fleet.run(15, 4);
  expect(fleet.floodReasons()).toEqual(['distance']);
});

it('replicas that have met while they stalled soon find out that they are near', async () => {
  const fleet = await startThrottledFleet();
  fleet.endThrottling();
  await fleet.run(8);
  expect(fleet.floodReasons()).toEqual([]);
});

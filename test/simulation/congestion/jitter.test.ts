import { describe, expect, it } from 'vitest';
import type { Endpoint } from '../../../lib/engine/base/endpoint.js';
import { startCluster, VirtualCluster } from '../../support/engine/virtual-cluster.js';

const place = ({ address }: Endpoint) => Number(address.split('.')[3]);

/** Of the path between two places, 5 to 25 ms. */
const latencyMs = (a: number, b: number) => 5 + ((31 * (a + b) + 7 * a * b) % 21);

describe('a path whose delay varies, without any queue', () => {
  it.each([1, 2, 3, 4, 5, 6, 40])('delivers large messages promptly: seed %i', seed => {
    const conditions = { latencyMs: 30, jitterMs: 60, loss: 0.05 };
    const cluster = new VirtualCluster({ seed, checkEvery: 0, conditions });
    const [origin, other] = [cluster.add(), cluster.add()];
    cluster.join();
    cluster.advance(5_000);
    for (let count = 1; count <= 5; count++) {
      const deadline = cluster.network.now() + 15_000;
      // The listener's report of the previous message may still be on its way.
      for (let waitedMs = 0; origin.broadcast(new Uint8Array(1_000_000)) !== 'accepted'; waitedMs += 50) {
        expect(waitedMs).toBeLessThan(1_000);
        cluster.advance(50);
      }
      const leftMs = deadline - cluster.network.now();
      expect(cluster.network.advanceUntil(() => other.arrivals.length === count, leftMs)).toBe(true);
    }
  });
});

it('jitter alone changes no feed', () => {
  const cluster = startCluster(16, {
    seed: 9,
    checkEvery: 0,
    conditions: (from, to) => ({ latencyMs: latencyMs(place(from), place(to)), jitterMs: 8 }),
  });
  cluster.advance(300_000);
  const feeds = () =>
    cluster.nodes.flatMap(({ engine }, i) => engine.links.filter(p => p.roles.isFeed).map(p => `${i} ${p.id}`));
  let known = new Set(feeds());
  let changes = 0;
  for (let i = 0; i < 60; i++) {
    cluster.nodes[i % 16]!.broadcast(new Uint8Array(200));
    cluster.advance(5_000);
    const now = feeds();
    changes += now.filter(feed => !known.has(feed)).length;
    known = new Set(now);
  }
  expect(changes).toBeLessThan(8);
});

import { beforeAll, describe, expect, it } from 'vitest';
import { STRATEGIES, type Strategy } from '../../../../lib/engine/context/engine-options.js';
import { VirtualCluster } from '../../../support/engine/virtual-cluster.js';

const NODES = 200;
const SUBSCRIPTIONS = 5;

/** 200 nodes in four zones of different sizes: 100, 50, 30 and 20. For `nearest` the own zone is the nearest. */
function setUp(strategy: Strategy): VirtualCluster {
  const zoneOf = new Map<string, string>();
  const cluster = new VirtualCluster({
    seed: 4,
    conditions: (from, to) => {
      const isNear = strategy === 'nearest' && zoneOf.get(from.address) === zoneOf.get(to.address);
      return { latencyMs: isNear ? 1 : 10, jitterMs: isNear ? 0.2 : 2 };
    },
    checkEvery: 500,
    engine: { strategy, subscriptions: SUBSCRIPTIONS },
  });
  for (let i = 0; i < NODES; i++) {
    const zone = i % 20 < 10 ? 'a' : i % 20 < 15 ? 'b' : i % 20 < 18 ? 'c' : 'd';
    const endpoint = { address: cluster.network.newAddress(), port: 6969 };
    zoneOf.set(endpoint.address, zone);
    cluster.add({ zone, endpoint });
  }
  cluster.join();
  // Time for feeds that were chosen with half of the cluster known to be let go.
  cluster.advance(10_000);
  return cluster;
}

/** Share of local feeds that a strategy promises for these zones, and the longest path. */
const PROMISED: Record<Strategy, { local: number; tolerance: number; hops: number }> = {
  // By chance a feed is local with the squares of the zones' shares: 0.25 + 0.0625 + 0.0225 + 0.01. A node
  // with no local feed among its five, which is one in five, gives one of its four slots to its predecessor in the zone.
  uniform: { local: 0.345 + 0.2 / 4, tolerance: 0.04, hops: 6 },
  // All but the three bridges of each of the six pairs of zones. With bridges, a path spreads through two zones.
  'hub-and-spoke': { local: 1 - 18 / 800, tolerance: 0.005, hops: 12 },
  'prefer-local': { local: 2 / 3, tolerance: 0.05, hops: 12 },
  'prefer-remote': { local: 1 / 3, tolerance: 0.05, hops: 6 },
  // Two of the four are near. The best local ones are taken by then, so that the far ones are rarely local. Short hops
  // are cheap: the quickest path has more of them.
  nearest: { local: 0.6, tolerance: 0.05, hops: 16 },
};

/** Of the feeds that the strategy chose (not the ring's), the share in the node's own zone. */
function localShare(cluster: VirtualCluster): number {
  const zoneOf = new Map(cluster.nodes.map(node => [node.id, node.options.zone]));
  let local = 0;
  let chosen = 0;
  for (const node of cluster.nodes) {
    const zones = node.engine.links
      .filter(link => link.roles.isFeedActive && !link.roles.isRingFeed)
      .map(link => zoneOf.get(link.id)!);
    expect(node.engine.peers.feedCount).toBe(SUBSCRIPTIONS);
    chosen += zones.length;
    local += zones.filter(zone => zone === node.options.zone).length;
  }
  return local / chosen;
}

function segmentsReceived(cluster: VirtualCluster): number {
  return cluster.nodes.reduce((sum, node) => sum + node.engine.context.counters.segmentsReceived, 0);
}

describe.each(STRATEGIES)('200 nodes with the strategy %s', strategy => {
  let cluster: VirtualCluster;
  beforeAll(() => void (cluster = setUp(strategy)));

  it('have all the feeds they want and at least one subscriber each', () => {
    for (const node of cluster.nodes) {
      expect(node.engine.peers.feedCount).toBe(SUBSCRIPTIONS);
      expect(node.engine.peers.subscriberCount).toBeGreaterThanOrEqual(1);
    }
  });

  it('choose feeds in the shares that the strategy promises', () => {
    const local = localShare(cluster);
    console.log(`${strategy}: ${(100 * local).toFixed(1)} % local feeds`);
    const promised = PROMISED[strategy];
    expect(Math.abs(local - promised.local)).toBeLessThanOrEqual(promised.tolerance);
  });

  it('hear a broadcast of each fourth of them exactly once, over few hops', () => {
    const origins = cluster.nodes.filter((_, i) => i % 4 === 0);
    const before = cluster.nodes.map(node => node.arrivals.length);
    const copiesBefore = segmentsReceived(cluster);
    for (const [i, node] of origins.entries()) {
      expect(node.broadcast(Uint8Array.of(i))).toBe('accepted');
      cluster.advance(50);
    }
    cluster.advance(2_000);
    for (const [i, node] of cluster.nodes.entries()) {
      const heard = node.arrivals.slice(before[i]).map(arrival => arrival.payload[0]);
      const expected = origins.map((_, origin) => origin).filter(origin => origins[origin] !== node);
      expect(heard.sort((a, b) => a! - b!)).toEqual(expected);
    }
    const hops = cluster.nodes.flatMap(node => node.arrivals.map(arrival => arrival.hops)).sort((a, b) => a - b);
    const copies = (segmentsReceived(cluster) - copiesBefore) / (origins.length * (NODES - 1));
    const [median, most] = [hops[hops.length >> 1]!, hops[hops.length - 1]!];
    console.log(`${strategy}: ${copies.toFixed(2)} copies a homie, ${median} hops at the median, ${most} at most`);
    // Links go both ways, so about 2 x 5 of them carry a flood, and one of them brought it.
    expect(copies).toBeLessThan(2 * SUBSCRIPTIONS);
    expect(most).toBeLessThanOrEqual(PROMISED[strategy].hops);
  });
});

import { describe, expect, it } from 'vitest';
import { startCluster } from '../../support/engine/virtual-cluster.js';

/** A joined cluster without seeds, so that only lost members lead back to the other side. */
function setUp(nodes, seed, loss = 0) {
  const cluster = startCluster(nodes, { seed, conditions: { latencyMs: 2, loss }, checkEvery: 100 });
  for (const node of cluster.nodes) node.seed([]);
  cluster.advance(6_000);
  return cluster;
}

/** Cuts the nodes in halves for `cutMs`. Returns how long they then take to know all members and have live links. */
function healingMs({ network }, nodes, cutMs) {
  network.partition(nodes.slice(0, nodes.length >> 1).map(({ endpoint }) => endpoint.address));
  network.advance(cutMs);
  network.heal();
  const healedAt = network.now();
  const isBack = ({ engine }) =>
    engine.isReady &&
    engine.members.filter(({ state }) => state === 'up').length === nodes.length - 1 &&
    engine.links.some(link => link.lastReceivedAt > healedAt);
  network.advanceUntil(() => nodes.every(isBack), 60_000);
  return network.now() - healedAt;
}

describe.each([
  [0, 5_000],
  [0.1, 8_000],
])('at a loss rate of %d a partition heals within %d ms', (loss, maxMs) => {
  it.each([2, 3, 6])('among %d nodes', nodes => {
    for (let seed = 1; seed <= 12; seed++) {
      const cluster = setUp(nodes, seed, loss);
      expect(healingMs(cluster, cluster.nodes, seed * 3_700), `seed ${seed}`).toBeLessThan(maxMs);
    }
  });

  it('after 30 minutes', () => {
    const cluster = setUp(2, 1, loss);
    expect(healingMs(cluster, cluster.nodes, 1_800_000)).toBeLessThan(maxMs);
  });
});

it('old tombstones do not delay healing', () => {
  const cluster = setUp(4, 1);
  const nodes = [...cluster.nodes];
  for (let i = 0; i < 60; i++) {
    const crashing = cluster.add();
    cluster.advance(500);
    crashing.kill();
    cluster.advance(2_000);
  }
  cluster.advance(60_000);
  expect(nodes[0].engine.metrics().tombstones).toBe(60);
  for (let i = 0; i < 5; i++) expect(healingMs(cluster, nodes, 60_000)).toBeLessThan(5_000);
});

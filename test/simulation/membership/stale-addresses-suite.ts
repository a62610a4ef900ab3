import { expect, it } from 'vitest';
import { startCluster, type VirtualCluster } from '../../support/engine/virtual-cluster.js';

const ELSEWHERE = { address: '10.77.0.1', port: 6969 };

function start(nodes: number, seed: number, loss: number, strategy: 'nearest' | 'uniform'): VirtualCluster {
  const conditions = { latencyMs: 20, jitterMs: 10, loss };
  const cluster = startCluster(nodes, { seed, checkEvery: 0, conditions, engine: { strategy } });
  return cluster;
}

/** How many know the sixth node under its old address. */
function behind({ nodes }: VirtualCluster): number {
  const mover = nodes[5]!;
  const known = nodes.flatMap(({ engine }) => engine.members.filter(({ id }) => id === mover.id));
  return known.filter(({ endpoint }) => endpoint.address !== ELSEWHERE.address).length;
}

/** @param seeds the seeds for each test. */
export function testStaleAddresses(seeds: Record<string, number[]>) {
  // Who was told of it by others took over the old address again, though it had a link with it at the new one, and told that to all.
  it.each(seeds.moved)(
    'a node that moves is known to all under its new address, with the default strategy and 5 %% loss (seed %d)',
    seed => {
      const cluster = start(25, seed, 0.05, 'nearest');
      cluster.advance(20_000);
      cluster.nodes[5]!.move(ELSEWHERE);
      cluster.advance(60_000);
      expect(behind(cluster)).toBe(0);
    },
  );

  // One that looked for it at the old address accused it there. So all took that address over, and accused it again and again.
  it.each(seeds.returned)(
    'a node that returns from an outage at a new address is known there to all members (seed %d)',
    seed => {
      const cluster = start(50, seed, 0, 'uniform');
      const { network, nodes } = cluster;
      cluster.advance(10_000);
      const mover = nodes[5]!;
      mover.move(ELSEWHERE);
      network.partition(...nodes.map(({ endpoint }) => [endpoint.address]));
      cluster.advance(15_000);
      network.heal();
      cluster.advance(60_000);
      expect(behind(cluster)).toBe(0);
      const { refutations } = mover.engine.metrics();
      cluster.advance(120_000);
      expect(behind(cluster)).toBe(0);
      expect(mover.engine.metrics().refutations).toBe(refutations);
    },
  );

  // Those who met it at the new one asked at the old one whether it still lives there, and took any answer for its own.
  it.each(seeds.replaced)('the new address spreads even if another node has taken the old one (seed %d)', seed => {
    const cluster = start(30, seed, 0, 'uniform');
    const { network, nodes } = cluster;
    cluster.advance(10_000);
    const mover = nodes[5]!;
    const before = mover.endpoint;
    mover.move(ELSEWHERE);
    network.partition(...nodes.map(({ endpoint }) => [endpoint.address]), [before.address]);
    cluster.advance(7_500);
    const successor = cluster.add({ endpoint: before, seeds: [nodes[0]!.endpoint, nodes[9]!.endpoint] });
    cluster.advance(7_500);
    network.heal();
    cluster.advance(10_000);
    expect(behind(cluster)).toBe(0);
    const known = nodes.flatMap(({ engine }) => engine.members.filter(({ id }) => id === successor.id));
    expect(known.map(({ endpoint }) => endpoint)).toEqual(Array(30).fill(before));
  });
}

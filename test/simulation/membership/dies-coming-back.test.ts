import { expect, it } from 'vitest';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';

/** Heals a partition, and kills who was behind it while somebody has a link with it already, and holds it for dead still. */
function dieComingBack(seed: number): number | undefined {
  const cluster = new VirtualCluster({ seed, checkEvery: 0, conditions: { latencyMs: 20, jitterMs: 10 } });
  const { network, nodes } = cluster;
  for (let i = 0; i < 8; i++) cluster.add();
  cluster.join();
  const lost = nodes[3]!;
  network.partition([lost.endpoint.address]);
  cluster.advance(12_000);
  network.heal();
  const believer = () =>
    nodes.find(({ engine }) => {
      const isLink = engine.links.some(({ id }) => id === lost.id);
      return isLink && !engine.members.some(({ id }) => id === lost.id);
    });
  if (!network.advanceUntil(() => believer() !== undefined, 8_000)) return undefined;
  const { engine } = believer()!;
  const from = network.now();
  lost.kill();
  network.advanceUntil(() => !engine.links.some(({ id }) => id === lost.id), 300_000);
  return network.now() - from;
}

// The accusation of a member that counts as dead changed nothing, and the link stayed for three minutes.
it('the link to a member that is killed while it rejoins closes within 15 s', () => {
  const times = Array.from({ length: 8 }, (_, i) => dieComingBack(i + 1)).filter(time => time !== undefined);
  expect(times.length).toBeGreaterThan(0);
  expect(Math.max(...times)).toBeLessThan(15_000);
});

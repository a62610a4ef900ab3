import { expect, it } from 'vitest';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';

// All who had met the seed there took its old address for inhabited as long as it lived, and dialled only the seed that is dead.
it.each([1, 2, 3])('a new node at the former address of a seed joins while the other seed is dead: seed %i', seed => {
  const old = { address: '10.5.0.1', port: 6969 };
  const seeds = [old, { address: '10.5.0.2', port: 6969 }];
  const cluster = new VirtualCluster({ seed, checkEvery: 0 });
  const first = cluster.add({ endpoint: old, seeds: [] });
  for (let i = 0; i < 4; i++) cluster.add({ seeds });
  cluster.join();
  first.move({ address: '10.5.0.9', port: 6969 });
  cluster.advance(90_000);
  const heir = cluster.add({ endpoint: old, seeds });
  expect(cluster.network.advanceUntil(() => heir.engine.members.length === 5, 150_000)).toBe(true);
});

import { Keyring } from '../../../lib/engine/crypto/keyring.js';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';
import { Insider } from './insider.js';

export const keyring = Keyring.derive('virtual', [new Uint8Array(32).fill(7)]);

export function clusterWithInsider(seed: number) {
  const cluster = new VirtualCluster({ seed, checkEvery: 500 });
  for (let i = 0; i < 3; i++) cluster.add();
  if (!cluster.join()) throw new Error('the cluster did not form');
  cluster.advance(6_000);
  const insider = new Insider(cluster.network, cluster.nodes[0]!.endpoint, keyring, seed);
  insider.introduce();
  return { cluster, insider, target: cluster.nodes[0]! };
}

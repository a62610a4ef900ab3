import { Keyring } from '../../../lib/engine/crypto/keyring.js';
import { startCluster } from '../../support/engine/virtual-cluster.js';
import { Insider } from './insider.js';

export const keyring = Keyring.derive('virtual', [new Uint8Array(32).fill(7)]);

export function clusterWithInsider(seed: number) {
  const cluster = startCluster(3, { seed, checkEvery: 500 });
  cluster.advance(6_000);
  const insider = new Insider(cluster.network, cluster.nodes[0]!.endpoint, keyring, seed);
  insider.introduce();
  return { cluster, insider, target: cluster.nodes[0]! };
}

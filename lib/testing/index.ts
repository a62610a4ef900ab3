/** Runs several nodes or applications in one process, without sockets and in virtual time. */
export { VirtualNetwork, type Conditions, type VirtualNetworkOptions } from './virtual-network.js';
export type { PathModel } from './path-model.js';
export { createTestCluster, type TestApplication, type TestCluster, type TestClusterOptions } from './test-cluster.js';
export { withoutCache } from '../cache/nest/without-cache.js';
export type { Timer } from '../engine/index.js';

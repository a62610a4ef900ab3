import { vi } from 'vitest';
import { ServerLink } from '../../../lib/adapters/socket.io/server-link.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

/** Gives a node a link, whose calls are recorded. */
export function linkOn(node) {
  const link = new ServerLink(node, 'socket.io', 'key');
  for (const method of ['tell', 'ask', 'askSenders']) vi.spyOn(link, method);
  return link;
}

/** Nodes on one clock that have each settled for being alone, so that nobody answers their questions. */
export async function startLoneNodes(count) {
  const cluster = new NodeCluster(1, { defaults: () => ({ peers: [] }) });
  for (let i = 0; i < count; i++) await cluster.start();
  await cluster.pass(6_000, 1_000);
  return { cluster, clock: cluster.network, nodes: [...cluster.nodes] };
}

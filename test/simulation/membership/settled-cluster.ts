import { startCluster, type VirtualCluster, type VirtualClusterOptions } from '../../support/engine/virtual-cluster.js';

export function told(cluster: VirtualCluster, type: string, id: string): number[] {
  return cluster.nodes
    .filter(node => node.isRunning)
    .map(
      node => node.events.filter(event => event.type === type && 'member' in event && event.member.id === id).length,
    );
}

/** A cluster on a network with some latency, which had time to settle; what was told until then is forgotten. */
export function startSettled(nodes: number, options: VirtualClusterOptions = {}): VirtualCluster {
  const cluster = startCluster(nodes, {
    seed: 5,
    conditions: { latencyMs: 20, jitterMs: 10 },
    checkEvery: 200,
    ...options,
  });
  cluster.advance(10_000);
  forgetEvents(cluster);
  return cluster;
}

export function forgetEvents(cluster: VirtualCluster): void {
  for (const node of cluster.nodes) node.events.length = 0;
}

/** All that was told of members in doubt or dead, as `who type whom` by number. */
export function doubts(cluster: VirtualCluster): string[] {
  const numberOf = (id: string) => cluster.nodes.findIndex(node => node.id === id);
  return cluster.nodes.flatMap((node, who) =>
    node.events.flatMap(event =>
      event.type === 'suspect' || event.type === 'down' ? [`${who} ${event.type} ${numberOf(event.member.id)}`] : [],
    ),
  );
}

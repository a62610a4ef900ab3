import { createComputingCluster, upTo } from '../../support/nodes/computing-cluster.js';

/** Replicas whose handlers compute, and one instance that calls them. */
export async function startService(setUp, { replicas = 1, ...options } = {}) {
  const { cluster, start } = createComputingCluster();
  const workers = [];
  for (const _ of upTo(replicas)) workers.push(await start('worker', setUp, options));
  const api = await start('api');
  await cluster.pass(3_000, 50);

  /** Takes the steps of `GwyhModule`, and returns their duration. */
  async function stop({ server, node } = workers[0]) {
    const startedAt = cluster.network.now();
    await cluster.outcome(server.drain());
    await cluster.outcome(server.close());
    await cluster.outcome(node.close());
    return cluster.network.now() - startedAt;
  }
  return { cluster, start, worker: workers[0], workers, api, stop };
}

import { onTestFinished } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhInspector } from '../../../lib/runtime/index.js';
import { NodeCluster } from './node-cluster.js';

/** Enough for each replica to be the home of some. */
export const KEYS = Array.from({ length: 12 }, (_, i) => `row:${i}`);

/** Replicas with `distribute`. @param options those of all caches, or a list with those of each. */
export async function startFleet(options = {}, nodeOptions = [{}, {}, {}]) {
  const cluster = new NodeCluster(1, { defaults: () => ({ service: 'shop' }) });
  performance.now = () => 1 + cluster.network.now();
  onTestFinished(() => void delete performance.now);
  const caches = [];
  await cluster.add(nodeOptions, (node, i) =>
    caches.push(new GwyhCache(node, { distribute: true, ...(options[i] ?? options) })),
  );
  await cluster.pass(6_000);
  return {
    cluster,
    caches,
    total: name => caches.reduce((sum, cache) => sum + cache.stats()[name], 0),
    unsharedOf: async node => (await cluster.outcome(new GwyhInspector(node).status(node.id))).caches[0].unshared,
    slowly: (ms, value) => () => cluster.sleep(ms).then(() => value),
    /** Reads on one replica after the other. */
    async readInTurn(...args) {
      const values = [];
      for (const cache of caches) values.push(await cluster.outcome(cache.wrap(...args)));
      await cluster.pass(50);
      return values;
    },
    /** How long a read takes, and its value. */
    async time(reading) {
      const start = cluster.network.now();
      return cluster.outcome(reading.then(value => ({ value, ms: cluster.network.now() - start })));
    },
  };
}

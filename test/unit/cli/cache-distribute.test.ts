import { Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { registerGwyhMetrics } from '../../../lib/metrics/prometheus.js';
import { GwyhInspector } from '../../../lib/runtime/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

/** Two services with two replicas each. The metrics and the status are those of the first replica. */
async function start(namespace?) {
  const cluster = new NodeCluster(1);
  const nodes = ['shop', 'shop', 'blog', 'blog'].map(
    service => cluster.createInstance({ service, peers: ['10.0.0.1:6969'] }).node,
  );
  const caches = nodes.map(node => new GwyhCache(node, { distribute: true, namespace }));
  for (const node of nodes) await node.start();
  await cluster.pass(6_000);
  const [node] = nodes;
  const registry = new Registry();
  registerGwyhMetrics({ node }, { registry });
  return { cluster, caches, registry, status: () => cluster.outcome(new GwyhInspector(node).status(node.id)) };
}

it('the status and the metrics count loads, fetches and unshared loads separately', async () => {
  const { cluster, caches, registry, status } = await start();
  for (const cache of [caches[1], caches[0]]) {
    for (const key of ['a', 'b']) await cluster.outcome(cache.wrap(key, () => 1));
  }
  await cluster.outcome(caches[0].wrap('large', () => 'x'.repeat(300_000)));
  expect((await status()).caches).toMatchObject([{ misses: 3, loads: 1, fetches: 2, unshared: { size: 1 } }]);
  const metrics = await registry.metrics();
  expect(metrics).toMatch(/^gwyh_cache_loads_total\{.*\} 1$/m);
  expect(metrics).toMatch(/^gwyh_cache_fetches_total\{.*\} 2$/m);
  expect(metrics).toMatch(/^gwyh_cache_unshared_total\{.*reason="size".*\} 1$/m);
});

it.each([undefined, 'prices'])(
  'a slow home is no failing pattern and no avoided member, with the namespace %s',
  async namespace => {
    const { cluster, caches, registry, status } = await start(namespace);
    cluster.instances[1].freeze(150);
    await cluster.outcome(Promise.all(Array.from({ length: 60 }, (_, i) => caches[0].wrap(`key:${i}`, () => i))));
    await cluster.pass(200);
    const {
      caches: [{ unshared }],
      statistics,
    } = await status();
    expect(unshared.home).toBeGreaterThan(10);
    expect(statistics.patterns.filter(({ pattern }) => pattern.includes('fetch'))).toEqual([]);
    expect(statistics.avoided).toEqual([]);
    expect(await registry.metrics()).not.toMatch(/^gwyh_(pattern_errors_total|member_avoided)\{.*\} [1-9]/m);
    expect(cluster.instances.flatMap(({ warnings }) => warnings)).toEqual([]);
  },
);

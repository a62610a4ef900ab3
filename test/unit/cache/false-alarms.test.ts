import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { startPair } from '../../support/nodes/cache-cluster.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

it.each(['bodyUsed', 'arrayBuffer', 'getStream', 'getHeaders', 'next', 'pipe'])(
  'a value is not taken for a stream because it has a field %j',
  async field => {
    const { a } = await startPair();
    await a.wrap('k', () => ({ [field]: true }));
    expect(a.has('k')).toBe(true);
  },
);

it('a flush explains a difference that verify has seen', async () => {
  const { a, instances, deployment, warnings } = await startPair({ verify: 1 });
  for (const value of ['old', 'new']) await a.wrap('k', () => value);
  // An invalidation that this release cannot read empties the cache.
  await instances[1].node.channel('gwyh.cache').broadcast(Uint8Array.of(9));
  await deployment.pass(6_000);
  expect(a.stats()).toMatchObject({ findings: 0, explainedChecks: 1 });
  expect(warnings.filter(line => line.includes('differs'))).toEqual([]);
});

it.each([
  ['verify', cache => cache.wrap('k', () => 'new')],
  ['confirm', cache => cache.invalidate('k', { confirm: true })],
])('%s counts no failed request to a member that has no cache', async (_name, act) => {
  const cluster = new NodeCluster();
  const [shop] = await cluster.add([{ service: 'shop' }, { service: 'billing' }]);
  const cache = new GwyhCache(shop, { verify: 1, logger: cluster.instances[0].logger });
  await cache.wrap('k', () => 'old');
  await cluster.outcome(act(cache));
  await cluster.pass(2_000);
  const rows = shop.statistics().patterns.filter(({ to }) => to === 'billing');
  expect(rows.map(({ count, errors, lastError }) => [count, errors, lastError])).toEqual([[1, 0, undefined]]);
  expect(shop.metrics().requestsFailed).toBe(0);
});

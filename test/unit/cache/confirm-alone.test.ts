import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

/** A job that has been cut off from its only seed since it started. */
async function startJob() {
  const cluster = new NodeCluster();
  const [shop] = await cluster.add(1);
  const shopCache = new GwyhCache(shop);
  await shopCache.wrap('price', () => 1);
  cluster.isolate(shop);
  const { node } = await cluster.start();
  const cache = new GwyhCache(node);
  await cluster.pass(8_000);
  return { cluster, shopCache, confirming: cache.invalidate('price', { confirm: true }) };
}

it('a confirmation rejects if its node never joins', async () => {
  const { cluster, confirming } = await startJob();
  expect(await cluster.outcome(confirming)).toMatchObject({
    name: 'GwyhUnconfirmedError',
    message: expect.stringContaining('never joined'),
  });
});

it('a confirmation waits for a join that comes within its timeout', async () => {
  const { cluster, shopCache, confirming } = await startJob();
  cluster.network.schedule(cluster.network.now() + 500, () => cluster.network.heal());
  expect([await cluster.outcome(confirming), shopCache.has('price')]).toEqual([undefined, false]);
});

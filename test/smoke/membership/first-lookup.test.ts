import { expect, it, vi } from 'vitest';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

it.each([100, 3_500])('DNS that fails for the first %i ms causes no late join', async failsMs => {
  const cluster = new NodeCluster();
  const [seed] = await cluster.add(1);
  await cluster.pass(10_000);
  await cluster.start({ peers: 'seed.test' });
  await cluster.pass(failsMs);
  cluster.network.names.set('seed.test', [seed.address.address]);
  await cluster.pass(10_000);
  expect([cluster.isWhole, cluster.missed]).toEqual([true, []]);
});

it('a lookup that keeps failing is retried each second for 5 s, and then every 5 s', async () => {
  const cluster = new NodeCluster();
  const peers = vi.fn<() => Promise<string[]>>().mockRejectedValue(new Error('down'));
  await cluster.start({ peers });
  await cluster.network.run(17_000);
  expect(peers).toHaveBeenCalledTimes(8);
});

import { expect, it } from 'vitest';
import { DNS_NAME, NodeCluster } from '../../support/nodes/node-cluster.js';

it('a mass start of 100 instances raises no missed', async () => {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 2, jitterMs: 2, loss: 0.01 } });
  await Promise.all(Array.from({ length: 100 }, () => cluster.start({ peers: DNS_NAME })));
  await cluster.pass(15_000);
  expect([cluster.isWhole, cluster.missed]).toEqual([true, []]);
});

import { expect, it } from 'vitest';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

const serve = node => node.serve('id', () => bytes(node.id));

it('requestAll() accounts for each of 1,000 members at a tenth loss', async () => {
  const cluster = new NodeCluster();
  const { network, nodes } = cluster;
  await cluster.add(1, serve);
  const peers = [`${nodes[0].address.address}:6969`];
  await cluster.add(
    Array.from({ length: 999 }, () => ({ peers })),
    serve,
  );
  network.advance(8_000);
  network.conditions = () => ({ loss: 0.1 });
  const dead = nodes.slice(-3);
  cluster.isolate(...dead);
  const call = nodes[500].requestAll('id', bytes());
  for (let i = 0; i <= 30 && nodes[500].metrics().requestsPending > 0; i++) network.advance(1_000);
  const results = await call;
  expect(results).toHaveLength(1_000);
  expect(
    Object.fromEntries(results.map(({ member, error, payload }) => [member.id, error?.name ?? text(payload)])),
  ).toEqual(Object.fromEntries(nodes.map(node => [node.id, dead.includes(node) ? 'GwyhMemberLostError' : node.id])));
});

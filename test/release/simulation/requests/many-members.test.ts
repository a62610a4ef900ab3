import { expect, it } from 'vitest';
import { bytes, NodeCluster, text } from '../../../support/nodes/node-cluster.js';

const serve = node => node.serve('id', () => bytes(node.id));

async function requestAll(size: number) {
  const cluster = new NodeCluster();
  const { network, nodes } = cluster;
  await cluster.add(1, serve);
  const peers = [`${nodes[0].address.address}:6969`];
  await cluster.add(
    Array.from({ length: size - 1 }, () => ({ peers })),
    serve,
  );
  network.advance(8_000);
  network.conditions = () => ({ loss: 0.1 });
  const dead = nodes.slice(-3);
  cluster.isolate(...dead);
  const caller = nodes[size / 2];
  const call = caller.requestAll('id', bytes());
  for (let i = 0; i <= 30 && caller.metrics().requestsPending > 0; i++) network.advance(1_000);
  const results = await call;
  return {
    actual: results.map(({ member, error, payload }) => `${member.id}: ${error?.name ?? text(payload)}`).sort(),
    expected: nodes.map(node => `${node.id}: ${dead.includes(node) ? 'GwyhMemberLostError' : node.id}`).sort(),
  };
}

it('requestAll() accounts for each of 200 members at 10 % loss', async () => {
  const { actual, expected } = await requestAll(200);
  expect(actual).toEqual(expected);
});

it('requestAll() accounts for each of 1,000 members at 10 % loss', async () => {
  const { actual, expected } = await requestAll(1_000);
  expect(actual).toEqual(expected);
});

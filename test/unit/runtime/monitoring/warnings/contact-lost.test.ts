import { expect, it } from 'vitest';
import { NodeCluster } from '../../../../support/nodes/node-cluster.js';

it('an instance that loses its members one after the other logs that once', async () => {
  const cluster = new NodeCluster();
  const [node] = await cluster.add(5);
  const [survivor, ...others] = cluster.instances;
  for (const instance of others) {
    instance.crash();
    cluster.network.advance(8_000);
  }
  await cluster.until(() => node.members().length === 0);
  expect(survivor.warnings.filter(line => line.includes('Lost contact with'))).toEqual([
    expect.stringContaining('2 of 4 members'),
  ]);
});

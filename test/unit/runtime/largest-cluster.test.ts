import { expect, it } from 'vitest';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

it('a node warns once when its cluster exceeds 10,000 instances', async () => {
  const cluster = new NodeCluster();
  const instance = await cluster.start();
  const { network } = cluster;
  const { engine, pump } = instance.node.running;
  let size = 1;
  const growTo = count => {
    const records = Array.from({ length: count - size }, () => ({
      id: (++size).toString(16).padStart(8, '0').padEnd(instance.node.id.length, 'a'),
      incarnation: network.wallClock(),
      state: 'up',
      endpoint: { address: network.newAddress(), port: 6969 },
      zone: instance.node.zone,
    }));
    for (let i = 0; i < records.length; i += 100) {
      engine.introduce(network.now(), records.slice(i, i + 100));
      pump.drain();
    }
    expect(instance.node.members()).toHaveLength(count - 1);
    return instance.warnings.filter(line => line.includes('GWYH_CLUSTER_TOO_LARGE')).length;
  };
  expect([10_000, 10_001, 10_100].map(growTo)).toEqual([0, 1, 1]);
});

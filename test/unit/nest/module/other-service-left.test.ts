import 'reflect-metadata';
import { expect, it } from 'vitest';
import { createComputingCluster } from '../../../support/nodes/computing-cluster.js';
import { bytes, NodeCluster } from '../../../support/nodes/node-cluster.js';

async function leaveAlone(cluster: NodeCluster) {
  await cluster.converge();
  await cluster.outcome(cluster.nodes[1].close());
  await cluster.pass(1_000, 100);
}

it.each(['shop', 'billing'])('an event that its emitter handles is no loss after %s has left', async service => {
  const { cluster, start } = createComputingCluster();
  const shop = await start('shop', ({ onEvent }) => onEvent('changed', 0));
  await start(service, ({ onEvent }) => onEvent('changed', 0));
  await leaveAlone(cluster);
  void shop.emit('changed', 1);
  await cluster.pass(20_000, 500);
  expect(shop.warnings).toEqual([]);
});

it('a broadcast of a node that listens to all is no loss after another service has left', async () => {
  const cluster = new NodeCluster();
  const [node] = await cluster.add([{ service: 'shop' }, { service: 'billing' }], each => each.onBroadcast(() => {}));
  await leaveAlone(cluster);
  void node.broadcast(bytes());
  await cluster.pass(20_000, 500);
  expect(cluster.warnings).toEqual([]);
});

import { expect, it } from 'vitest';
import { alwaysGossip } from '../../support/nodes/gossip-only.js';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

it("tells the other listeners of a crashed emitter's event that still waits for earlier gossip", async () => {
  disableRelays();
  const cluster = new NodeCluster(1);
  const handled = [[], [], []];
  await cluster.add(3, (node, i) => node.onBroadcast(payload => handled[i].push(text(payload))));
  const [emitter, reached, unreached] = cluster.instances;
  await emitter.node.broadcast(bytes('first'));
  await cluster.pass(6_000);

  cluster.isolate(emitter.node);
  const stopGossiping = alwaysGossip(emitter.node);
  await emitter.node.broadcast(bytes('gossiped'));
  await cluster.network.run(1);
  stopGossiping();
  cluster.network.heal();
  cluster.cut(emitter, unreached);
  cluster.network.block(reached.endpoint, emitter.endpoint);
  await emitter.node.broadcast(bytes('direct'));
  await cluster.network.run(1);
  emitter.crash();

  await cluster.pass(8_000);
  expect(handled[1]).toEqual(['first']);
  await cluster.pass(7_000);
  expect(handled[1]).toEqual(['first', 'direct']);
  expect(handled[2]).toEqual(['first', 'direct']);
  expect(unreached.missed).not.toEqual([]);
});

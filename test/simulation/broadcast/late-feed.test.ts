import { expect, it } from 'vitest';
import { alwaysGossip } from '../../support/nodes/gossip-only.js';
import { bytes, NodeCluster } from '../../support/nodes/node-cluster.js';

it('a member whose copies of rare events always come late loses subscribers when feeds are reviewed', async () => {
  const cluster = new NodeCluster(1, { defaults: () => ({ subscriptions: 4 }) });
  cluster.network.conditions = from => ({ latencyMs: from.address === '10.0.0.2' ? 150 : 1 });
  const [emitter, late] = await cluster.add(10, node => node.onBroadcast(() => {}));
  alwaysGossip(emitter);
  async function emitFor(seconds: number) {
    for (let s = 0; s < seconds; s += 2) {
      void emitter.broadcast(bytes());
      await cluster.pass(2_000, 2_000);
    }
  }
  // The first review comes after 225 to 375 s.
  await emitFor(200);
  const before = late.subscriberCount;
  await emitFor(190);
  expect(late.subscriberCount).toBeLessThan(before);
  expect(cluster.complaints).toEqual([]);
});

import { expect, it } from 'vitest';
import { holdChannelMessages } from '../../../support/nodes/late-channels.js';
import { bytes, NodeCluster } from '../../../support/nodes/node-cluster.js';

it("a request that overtakes a message of a channel with sendAhead calls its onMissed, and not the node's missed", async () => {
  const cluster = new NodeCluster();
  const [from, to] = await cluster.add(2, node => node.serve('ask', () => bytes()));
  const missed = [];
  const channel = from.channel('prices', { sendAhead: true });
  to.channel('prices', { sendAhead: true, onMissed: info => void missed.push(info) }).onBroadcast(() => {});
  await cluster.pass(500);
  holdChannelMessages(to);
  // Too long to be repeated in front of the request.
  await channel.broadcast(bytes('x'.repeat(2_000)));
  await cluster.outcome(from.request('ask', bytes(), { member: to.id }));
  expect([missed, cluster.missed]).toMatchObject([[{ reason: 'delayed', count: 1 }], []]);
});

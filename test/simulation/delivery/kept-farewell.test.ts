// In a cluster of ten or more, a closing emitter leaves its last events with two members, from which others fetch them.
import { expect, it } from 'vitest';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

const EVENTS = ['a', 'b', 'c'].map(letter => letter.repeat(600));

/** The listener is cut off until its emitter has closed. */
async function closeUnheard(events = EVENTS) {
  const cluster = new NodeCluster();
  const [received, missed] = [[], []];
  await cluster.add(11);
  const [emitter, listener] = cluster.instances.slice(-2);
  const onMissed = info => missed.push(info);
  listener.node.channel('orders', { onMissed }).onBroadcast(payload => received.push(text(payload)));
  const channel = emitter.node.channel('orders');
  await cluster.pass(1_000, 100);

  cluster.isolate(listener.node);
  await cluster.until(() => emitter.node.members().every(({ id }) => id !== listener.node.id));
  for (const event of events) void channel.broadcast(bytes(event));
  await cluster.pass(100);
  const before = new Map(cluster.nodes.map(node => [node, node.metrics().bytesReceived]));
  emitter.close();
  await cluster.until(() => emitter.isClosed);
  // The keepers are the two that have received the most.
  const gainOf = ({ node }) => node.metrics().bytesReceived - before.get(node);
  const keepers = cluster.running.toSorted((a, b) => gainOf(b) - gainOf(a)).slice(0, 2);
  return { cluster, emitter, keepers, received, missed };
}

it.each([
  ['both keepers run', []],
  ['one keeper has crashed', [0]],
  ['the other keeper has crashed', [1]],
])('a listener that returns gets the events once, and no `missed`, if %s', async (_title, crashed) => {
  const { cluster, keepers, received, missed } = await closeUnheard();
  for (const index of crashed) keepers[index].crash();
  cluster.network.heal();
  await cluster.pass(20_000, 100);
  expect(received).toEqual(EVENTS);
  expect(missed).toEqual([]);
});

it('a listener that returns raises `missed` on its channel if both keepers have crashed', async () => {
  const { cluster, emitter, keepers, received, missed } = await closeUnheard();
  for (const keeper of keepers) keeper.crash();
  cluster.network.heal();
  await cluster.pass(20_000, 100);
  expect(received).toEqual([]);
  expect(missed).toMatchObject([{ reason: 'lost', origin: { id: emitter.node.id } }]);
});

it('a listener that returns gets the last events, and raises `missed` for those that a farewell cannot hold', async () => {
  const { cluster, received, missed } = await closeUnheard(['y', 'z'].map(letter => letter.repeat(600_000)));
  cluster.network.heal();
  await cluster.pass(20_000, 100);
  expect(received.map(([letter]) => letter)).toEqual(['z']);
  expect(missed).toHaveLength(1);
});

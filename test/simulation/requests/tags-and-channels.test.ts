import { expect, it } from 'vitest';
import { GwyhBindError, GwyhClosedError } from '../../../lib/runtime/index.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

const tagsOf = list => Object.fromEntries(list.map(({ id, tags }) => [id, tags]));

it.each([1, 2, 3])('spreads tags under loss, after a partition and to late joiners, seed %i', async seed => {
  const cluster = new NodeCluster(seed);
  const { network, nodes } = cluster;
  await cluster.add(12, (node, i) => node.setTags({ n: `${i}` }));
  network.conditions = () => ({ loss: 0.1 });
  cluster.isolate(...nodes.slice(0, 2 * seed - 1));
  nodes[0].setTags({ side: 'left' });
  nodes[11].setTags({});
  network.advance(60_000);
  network.heal();
  await cluster.add(1);
  network.advance(10_000);
  for (const node of nodes) expect(tagsOf([node, ...node.members()])).toEqual(tagsOf(nodes));
  expect(cluster.complaints.filter(each => each.reason !== undefined)).toEqual([]);
});

it('reports each change of tags once, and is silent otherwise', async () => {
  const cluster = new NodeCluster();
  const [a, b] = await cluster.add(4, node => node.serve('job', () => {}));
  const seen = [];
  b.on('tags', ({ id, tags }) => seen.push([id, tags]));
  a.setTags({ role: 'api' });
  cluster.network.advance(2_000);
  expect(seen).toEqual([[a.id, { role: 'api' }]]);
  expect(cluster.network.advanceUntil(() => a.metrics().unicastQueueBytes > 0, 60_000)).toBe(false);
});

it('does not delay close() for tags that nobody acknowledges', async () => {
  const cluster = new NodeCluster();
  const [a] = await cluster.add(3, node => node.serve('job', () => {}));
  cluster.isolate(a);
  a.setTags({ role: 'api' });
  cluster.network.advance(50);
  const start = cluster.network.now();
  await cluster.outcome(a.close());
  expect(cluster.network.now() - start).toBeLessThan(100);
  expect(cluster.complaints).toEqual([]);
});

it('delivers a channel to its listeners alone, and reports its losses', async () => {
  const cluster = new NodeCluster();
  const seen = [];
  const [a, b] = await cluster.add([{ deliverToSelf: true }, { zone: 'far' }], (node, i) => {
    node.onBroadcast(() => seen.push('application'));
    node.channel('other').onBroadcast(() => seen.push('other'));
    node.channel('cache').onBroadcast((payload, { origin }) => seen.push([i, text(payload), origin.id]));
  });
  const messages = ['small', 'large'.repeat(10_000)];
  for (const message of messages) void a.channel('cache').broadcast(bytes(message));
  await cluster.network.run(2_000);
  expect(seen).toEqual(messages.map(message => [1, message, a.id]));

  let missed = 0;
  b.on('missed', () => missed++);
  cluster.isolate(b);
  await a.channel('cache').broadcast(bytes());
  cluster.network.advance(90_000);
  cluster.network.heal();
  await cluster.converge();
  cluster.network.advance(15_000);
  expect(missed).toBeGreaterThan(0);
});

it('rejects a channel broadcast like any other, and does not take channel names for misspelled zones', async () => {
  const cluster = new NodeCluster();
  const node = cluster.create();
  await expect(node.channel('jobs').broadcast('text')).rejects.toThrow(/"payload"/);
  await node.channel('jobs').broadcast(bytes());
  await node.channel('Jobs').broadcast(bytes());
  expect(cluster.complaints).toEqual([]);
  await cluster.outcome(node.close());
  await expect(node.channel('jobs').broadcast(bytes())).rejects.toThrow(GwyhClosedError);
});

it('a channel broadcast starts the node, and stays ahead of later ones', async () => {
  const cluster = new NodeCluster();
  const received = [];
  await cluster.add(1, node => node.channel('jobs').onBroadcast(payload => received.push(text(payload))));
  const node = cluster.create();
  const channel = node.channel('jobs');
  const afterStart = node.start().then(() => channel.broadcast(bytes(3)));
  const reused = bytes(1);
  const early = [channel.broadcast(reused), channel.broadcast(reused.fill('2'))];
  expect(node.isRunning).toBe(false);
  await cluster.outcome(Promise.all([afterStart, ...early]));
  expect(node.isRunning).toBe(true);
  await cluster.converge();
  expect(received).toEqual(['1', '2', '3']);
});

it('a channel broadcast rejects if the node cannot start', async () => {
  const cluster = new NodeCluster();
  const [{ address }] = await cluster.add(1);
  const node = cluster.create({ bind: `${address.address}:${address.port}` });
  await expect(node.channel('jobs').broadcast(bytes())).rejects.toThrow(GwyhBindError);
  expect(node.metrics().broadcastsWaiting).toBe(0);
});

it('setTag() changes or removes one tag and keeps the others', async () => {
  const cluster = new NodeCluster();
  const [a, b] = await cluster.add([{ tags: { role: 'api', old: 'x' } }, {}]);
  a.setTag('shard', '7');
  a.setTag('old', undefined);
  expect(() => a.setTag('shard', 8)).toThrow(/"tags"/);
  await cluster.network.run(100);
  expect(b.members()[0].tags).toEqual({ role: 'api', shard: '7' });
});

import { expect, it } from 'vitest';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const idsOf = members => members.map(({ id }) => id).sort();
const ignore = () => undefined;

it.each([1, 2])('a node that has not started finds every serving member at 5 % loss, seed %i', async seed => {
  const cluster = new NodeCluster(seed);
  const nodes = await cluster.add(8, (node, i) => i % 2 === 0 && node.serve('job', ignore));
  cluster.network.conditions = () => ({ loss: 0.05, latencyMs: 5 });
  const found = await cluster.outcome(cluster.create().findMembers('job'));
  expect(idsOf(found)).toEqual(idsOf(nodes.filter((_, i) => i % 2 === 0)));
});

it.each([4, 5, 6])('a new node lists and asks every member if it loses datagram %i of its join', async lost => {
  const cluster = new NodeCluster();
  const nodes = await cluster.add(12, node => node.serve('job', ({ payload }) => payload));
  const joiner = cluster.create({ peers: [`${nodes[0].address.address}:6969`] });
  let count = 0;
  const isToJoiner = to => joiner.isRunning && to.address === joiner.address.address;
  cluster.network.conditions = (_from, to) => ({ latencyMs: 10, loss: Number(isToJoiner(to) && ++count === lost) });
  const calls = [joiner.findMembers('job'), joiner.requestAll('job', new Uint8Array())];
  expect((await cluster.outcome(Promise.all(calls))).map(({ length }) => length)).toEqual([12, 12]);
  expect(count).toBeGreaterThan(lost);
});

it('applies the namespace, wildcards and includeSelf', async () => {
  const cluster = new NodeCluster();
  const [a, b] = await cluster.add(2, node => node.serve('job.*', ignore, { namespace: 'lib', wildcards: true }));
  expect(idsOf(await a.findMembers('job.1', { namespace: 'lib' }))).toEqual(idsOf([a, b]));
  expect(idsOf(await a.findMembers('job.1', { namespace: 'lib', includeSelf: false }))).toEqual([b.id]);
  expect(await a.findMembers('job.1')).toEqual([]);
});

it('lists a draining member only with listWhileDraining, and only until it leaves', async () => {
  const cluster = new NodeCluster();
  const [a, b, c] = await cluster.add(3, (node, i) => i > 0 && node.serve('job', ignore, { listWhileDraining: i > 1 }));
  await cluster.outcome(Promise.all([b.drain(), c.drain()]));
  await cluster.network.run(100);
  expect(idsOf(await a.findMembers('job'))).toEqual([c.id]);
  await cluster.outcome(c.close());
  expect(await a.findMembers('job')).toEqual([]);
});

it('waits at most 2 s for a member that falls silent as it joins', async () => {
  const cluster = new NodeCluster();
  const { network } = cluster;
  const [a] = await cluster.add(1, node => node.serve('job', ignore));
  const [b] = await cluster.add(1);
  const joiner = cluster.create();
  await joiner.start();
  await network.runUntil(() => b.members().length === 2, 1_000);
  cluster.isolate(joiner);
  const startedAt = network.now();
  expect(idsOf(await cluster.outcome(b.findMembers('job', { timeoutMs: 300 })))).toEqual([a.id]);
  expect(network.now() - startedAt).toBeCloseTo(300, -2);
  expect(idsOf(await cluster.outcome(b.findMembers('job')))).toEqual([a.id]);
  expect(network.now() - startedAt).toBeLessThan(2_100);
});

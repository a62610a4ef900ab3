import { expect, it } from 'vitest';
import { bytes, NodeCluster } from '../../support/nodes/node-cluster.js';

const SIZE = 100;

/** A replica with about 3 KB of names, and a tag of its own. */
function replica(node) {
  for (let i = 0; i < 100; i++) node.serve(`orders.service.method-${i}`, () => bytes());
  node.setTags({ host: node.id });
}

/** Traffic while all nodes start at once, and the bytes that one more node receives when it joins. */
async function measure(setUp) {
  const cluster = new NodeCluster();
  const { network } = cluster;
  await cluster.add(1, setUp);
  const peers = [`${cluster.nodes[0].address.address}:6969`];
  await cluster.add(
    Array.from({ length: SIZE - 1 }, () => ({ peers })),
    setUp,
  );
  const datagrams = network.counts.sent;
  const late = cluster.create({ peers });
  await late.start();
  let joinBytes = 0;
  network.onDatagram = (_from, to, datagram) => {
    if (to.address === late.address.address) joinBytes += datagram.length;
  };
  await cluster.converge();
  return { datagrams, joinBytes, nodes: cluster.nodes };
}

it('spreads the profiles of replicas at a small cost per member', async () => {
  const [plain, serving] = [await measure(() => {}), await measure(replica)];
  const { nodes } = serving;
  const known = nodes.map(node => node.members().filter(({ id, tags }) => tags.host === id).length);
  expect(known).toEqual([...Array(SIZE).fill(SIZE - 1), SIZE]);
  expect(serving.datagrams / plain.datagrams).toBeLessThan(5);
  expect((serving.joinBytes - plain.joinBytes) / SIZE).toBeLessThan(1_000);
});

it('spreads profiles without a handshake between all members when a round trip takes over a second', async () => {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 700 } });
  const nodes = await cluster.add(40);
  // Lets the sessions of the join expire.
  await cluster.pass(90_000);
  const countPeers = () => nodes.reduce((sum, node) => sum + node.metrics().peers, 0);
  const before = countPeers();
  for (const node of nodes) node.setTags({ host: node.id });
  const knowsAll = node => node.members().filter(({ id, tags }) => tags.host === id).length === nodes.length - 1;
  expect(await cluster.until(() => nodes.every(knowsAll), 20_000)).toBe(true);
  await cluster.pass(5_000);
  expect(countPeers()).toBeLessThan(1.5 * before);
});

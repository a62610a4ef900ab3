// Enough members for events to be gossiped, and for most pairs to have no link.
import { beforeAll, expect, it } from 'vitest';
import { numbers, startServer } from '../groups/servers.js';
import { bytes, NodeCluster } from '../../support/nodes/node-cluster.js';

const LATENCY_MS = 5;
const cluster = new NodeCluster(1, { conditions: () => ({ latencyMs: LATENCY_MS }) });
const { network, nodes } = cluster;
const arrivals = [];
const total = name => nodes.reduce((sum, node) => sum + node.metrics()[name], 0);
const servers = [];
const channels = new Map();

beforeAll(async () => {
  const note = () => void arrivals.push(network.now());
  for (const i of numbers(20)) {
    const server = await startServer(cluster, [[`only.${i}`, undefined, note]]);
    servers.push(server);
    channels.set(server.node, server.node.channel('unordered', { ordered: false }));
    channels.get(server.node).onBroadcast(note);
  }
  await cluster.converge();
  network.advance(3_000);
});

it('a gossiped event of an unordered channel counts as delivered', async () => {
  const before = total('broadcastsDelivered');
  await channels.get(nodes[0]).broadcast(bytes());
  await cluster.pass(200);
  expect([arrivals.splice(0).length, total('broadcastsDelivered') - before]).toEqual([19, 19]);
});

it('an event after a pause does not wait for a handshake', async () => {
  const [{ node, client }] = servers;
  const index = nodes.findIndex(other => other !== node && node.links().every(link => link.id !== other.id));
  client.emit(`only.${index}`, 1);
  await cluster.pass(1_000);
  network.advance(90_000);
  arrivals.length = 0;
  const sentAt = network.now();
  client.emit(`only.${index}`, 2);
  await cluster.pass(200);
  expect(arrivals.splice(0).map(at => Math.round(at - sentAt))).toEqual([LATENCY_MS]);
});

import { expect, it } from 'vitest';
import { CACHE_MS } from '../../../lib/engine/context/engine-options.js';
import { startCluster, type VirtualCluster, type VirtualNode } from '../../support/engine/virtual-cluster.js';

const LATENCY_MS = 5;

function setUp(nodes: number): VirtualCluster {
  const cluster = startCluster(nodes, { conditions: { latencyMs: LATENCY_MS }, checkEvery: 0 });
  cluster.advance(10_000);
  return cluster;
}

/** Nothing passes between these nodes and the others. */
function cutOff({ network }: VirtualCluster, nodes: readonly VirtualNode[]): void {
  const addresses = new Set(nodes.map(({ endpoint }) => endpoint.address));
  const isCut = (from: string, to: string) => addresses.has(from) !== addresses.has(to);
  network.conditions = (from, to) => ({ latencyMs: LATENCY_MS, loss: isCut(from.address, to.address) ? 1 : 0 });
}

function heal({ network }: VirtualCluster): void {
  network.conditions = () => ({ latencyMs: LATENCY_MS });
}

it.each([100_000, 1_000_000])(
  'a message of %i bytes arrives everywhere though the network was in halves for 20 s in the middle of it',
  bytes => {
    const cluster = setUp(10);
    cluster.nodes[0]!.broadcast(new Uint8Array(bytes));
    cluster.advance(bytes === 1_000_000 ? 60 : 20);
    expect(cluster.nodes.slice(5).flatMap(({ arrivals }) => arrivals)).toEqual([]);
    cutOff(cluster, cluster.nodes.slice(5));
    cluster.advance(20_000);
    heal(cluster);
    cluster.advance(30_000);
    expect(cluster.nodes.slice(1).map(({ arrivals }) => arrivals.length)).toEqual(cluster.nodes.slice(1).map(() => 1));
  },
);

it('who was cut off for a minute gets what the others keep still, however much of what it missed is gone', () => {
  const cluster = setUp(4);
  const [origin, , , victim] = cluster.nodes;
  const said: number[] = [];
  const talk = (ms: number) => {
    for (let at = 0; at < ms; at += 50, cluster.advance(50)) {
      const payload = Buffer.alloc(100);
      payload.writeUInt32LE(said.length);
      if (origin!.broadcast(payload) === 'accepted') said.push(cluster.network.now());
    }
  };
  talk(10_000);
  cutOff(cluster, [victim!]);
  talk(60_000);
  heal(cluster);
  const healedAt = cluster.network.now();
  talk(40_000);
  cluster.advance(60_000);
  const heard = new Set(victim!.arrivals.map(({ payload }) => Buffer.from(payload).readUInt32LE()));
  const missedAt = said.filter((_, number) => !heard.has(number));
  expect(missedAt.length).toBeGreaterThan(0);
  // Until it has links again, and has asked in vain for the oldest, some more have gone.
  expect(healedAt - Math.max(...missedAt)).toBeGreaterThan(CACHE_MS / 2);
});

import { describe, expect, it } from 'vitest';
import { startCluster, type VirtualCluster } from '../../support/engine/virtual-cluster.js';

const LATENCY_MS = 5;

/** So many nodes that most are no links of each other. */
function setUp(seed: number): VirtualCluster {
  const cluster = startCluster(24, { seed, conditions: { latencyMs: LATENCY_MS }, checkEvery: 100 });
  cluster.advance(10_000);
  return cluster;
}

type TestNode = VirtualCluster['nodes'][number];

function emit(origins: readonly TestNode[], events: number, bytes = 10): void {
  for (const origin of origins) for (let i = 0; i < events; i++) origin.broadcast(new Uint8Array(bytes));
}

/** Cuts some nodes off from the rest for so long. What happens meanwhile does so at the beginning. */
function outage(
  cluster: VirtualCluster,
  cutOff: readonly TestNode[],
  ms: number,
  meanwhile: () => void,
  loss = 0,
): void {
  const inside = new Set(cutOff.map(({ endpoint }) => endpoint.address));
  cluster.network.conditions = (from, to) => ({
    latencyMs: LATENCY_MS,
    loss: inside.has(from.address) === inside.has(to.address) ? 0 : 1,
  });
  meanwhile();
  cluster.advance(ms);
  cluster.network.conditions = () => ({ latencyMs: LATENCY_MS, loss });
  cluster.advance(30_000);
}

describe('the first events of origins reach nodes that were cut off', () => {
  it.each([
    { nodes: 1, ms: 500, loss: 0 },
    { nodes: 1, ms: 500, loss: 0.2 },
    { nodes: 1, ms: 12_000, loss: 0 },
    { nodes: 8, ms: 500, loss: 0 },
    { nodes: 8, ms: 12_000, loss: 0 },
  ])('$nodes for $ms ms, with a loss of $loss afterwards', ({ nodes, ms, loss }) => {
    const cluster = setUp(1);
    const cutOff = cluster.nodes.slice(-nodes);
    outage(cluster, cutOff, ms, () => emit(cluster.nodes.slice(0, 16), 3), loss);
    expect(cutOff.map(({ arrivals }) => arrivals.length)).toEqual(cutOff.map(() => 16 * 3));
  });

  it.each([
    { events: 2_000, bytes: 10 },
    { events: 3, bytes: 20_000 },
  ])('$events of $bytes bytes', ({ events, bytes }) => {
    const cluster = setUp(2);
    const origin = cluster.nodes[0]!;
    const far = cluster.nodes.findLast(({ id }) => origin.engine.links.every(link => link.id !== id))!;
    outage(cluster, [far], 2_000, () => {
      for (let i = 0; i < events; i++) {
        emit([origin], 1, bytes);
        cluster.advance(1);
      }
    });
    expect(far.arrivals.length).toBe(events);
  });
});

/** One more node joins a cluster in which all have emitted. */
function joinLate(seed: number) {
  const cluster = setUp(seed);
  const origins = [...cluster.nodes];
  emit(origins, 2);
  cluster.advance(1_000);
  const newcomer = cluster.add();
  cluster.join();
  cluster.advance(3_000);
  return { cluster, origins, newcomer };
}

describe('a newcomer', () => {
  it('gets what it missed since it joined, and nothing from before', () => {
    const { cluster, origins, newcomer } = joinLate(3);
    outage(cluster, [newcomer], 500, () => emit(origins, 3));
    expect(newcomer.arrivals.length).toBe(3 * origins.length);
    expect(newcomer.engine.metrics()['drop.segment_lost']).toBe(0);
  });

  it('that missed nothing asks once for each origin', () => {
    const { cluster, origins, newcomer } = joinLate(4);
    emit(origins, 1);
    cluster.advance(20_000);
    expect(newcomer.engine.metrics()).toMatchObject({ backfillsRequested: origins.length, repairsRequested: 0 });
  });

  it('is heard with what it emitted before its first link', () => {
    const cluster = setUp(5);
    const others = [...cluster.nodes];
    const newcomer = cluster.add();
    emit([newcomer], 2);
    cluster.join();
    cluster.advance(3_000);
    emit([newcomer], 1);
    cluster.advance(20_000);
    expect(others.map(({ arrivals }) => arrivals.length)).toEqual(others.map(() => 3));
  });
});

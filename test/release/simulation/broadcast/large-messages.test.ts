import { describe, expect, it } from 'vitest';
import { startCluster } from '../../../support/engine/virtual-cluster.js';
import { cluster, incomplete, isWhole, messageOf, MIB } from '../../../simulation/broadcast/large-message-cluster.js';

describe('three messages of 16 MiB at once', () => {
  it('arrive whole everywhere, and nothing of them is left', () => {
    const { nodes, network } = cluster(4, 16 * MIB);
    const messages = nodes.slice(0, 3).map((_, i) => messageOf(16 * MIB, i));
    messages.forEach((message, i) => expect(nodes[i]!.broadcast(message)).toBe('accepted'));
    const haveAll = () => nodes.every(({ arrivals }, i) => arrivals.length === (i < 3 ? 2 : 3));
    expect(network.advanceUntil(haveAll, 60_000)).toBe(true);
    for (const { arrivals } of nodes) {
      for (const { origin, payload } of arrivals) {
        const sender = nodes.findIndex(({ id }) => id === origin.id);
        expect(isWhole(payload, messages[sender]!)).toBe(true);
      }
    }
    expect(incomplete(nodes)).toEqual({ messages: 0, bytes: 0 });
    for (const { engine } of nodes) expect(engine.metrics().outboxBytes).toBe(0);
  });
});

describe('large messages', () => {
  it('of 64 MiB both arrive, although the cache holds only one', () => {
    const stallMs = 1_500;
    const made = cluster(2, 64 * MIB);
    const [origin, listener] = made.nodes;
    const messages = [0, 1].map(seed => messageOf(64 * MIB, seed));
    expect(origin!.broadcast(messages[0]!)).toBe('accepted');
    // Cutting a message into segments takes real time, in which its offer has not left.
    expect(origin!.engine.broadcast(origin!.engine.now + stallMs, messages[1]!)).toBe('queue_full');
    made.advance(stallMs);
    while (origin!.broadcast(messages[1]!) !== 'accepted') made.advance(5);
    expect(made.network.advanceUntil(() => listener!.arrivals.length === 2, 60_000)).toBe(true);
    expect(listener!.arrivals.map(({ payload }, i) => isWhole(payload, messages[i]!))).toEqual([true, true]);
  });

  it('of many origins at once: as many arrive as there is room for', () => {
    const cluster = startCluster(30, {
      seed: 3,
      conditions: { latencyMs: 10, jitterMs: 1 },
      checkEvery: 500,
      engine: { maxMessageBytes: 32_768 },
    });
    cluster.advance(2_000);
    for (const node of cluster.nodes) node.broadcast(new Uint8Array(32_000));
    cluster.advance(50_000);
    for (const { arrivals, events } of cluster.nodes) {
      expect(arrivals.length).toBeGreaterThanOrEqual(7);
      // Each that did not arrive is told of, once.
      expect(arrivals.length + events.filter(({ type }) => type === 'message_lost').length).toBe(29);
    }
  });

  it('wait for each other where only one fits what is kept for others: links take them from there', () => {
    const repairCache = { maxBytes: 1_200_000, maxAgeMs: 30_000 };
    const cluster = startCluster(5, { conditions: { latencyMs: 20 }, checkEvery: 0, engine: { repairCache } });
    cluster.advance(10_000);
    const [origin, ...others] = cluster.nodes;
    for (let i = 0; i < 4; i++) {
      while (origin!.broadcast(new Uint8Array(1_000_000).fill(i)) !== 'accepted') cluster.advance(5);
    }
    cluster.advance(30_000);
    expect(others.map(({ arrivals }) => arrivals.length)).toEqual(others.map(() => 4));
  });
});

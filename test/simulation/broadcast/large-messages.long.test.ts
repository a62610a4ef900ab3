import { describe, expect, it } from 'vitest';
import { cacheBytes } from '../../../lib/engine/broadcast/stream/segment-cache.js';
import { REASSEMBLY_STALL_MS } from '../../../lib/engine/broadcast/message/reassembly.js';
import { startCluster, type VirtualCluster, type VirtualNode } from '../../support/engine/virtual-cluster.js';

const MIB = 1_048_576;

function cluster(nodes: number, maxMessageBytes: number, loss = 0): VirtualCluster {
  const made = startCluster(nodes, {
    checkEvery: 10_000,
    conditions: { latencyMs: 2, loss },
    engine: { maxMessageBytes, repairCache: { maxBytes: cacheBytes(maxMessageBytes), maxAgeMs: 30_000 } },
  });
  return made;
}

/** A message whose every part tells where it belongs. */
function messageOf(bytes: number, seed: number): Uint8Array {
  const words = new Uint32Array(bytes / 4);
  for (let i = 0; i < words.length; i++) words[i] = i * 2_654_435_761 + seed;
  return new Uint8Array(words.buffer);
}

const isWhole = (payload: Uint8Array, message: Uint8Array) => Buffer.compare(payload, message) === 0;

/** How many messages are incomplete somewhere, and their bytes. */
function incomplete(nodes: readonly VirtualNode[]) {
  const gauges = nodes.map(({ engine }) => engine.metrics());
  return {
    messages: gauges.reduce((sum, each) => sum + each.incompleteMessages!, 0),
    bytes: gauges.reduce((sum, each) => sum + each.incompleteBytes!, 0),
  };
}

describe('three messages of 16 MiB at once', { tags: ['release'] }, () => {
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

describe('a message of 2 MiB', () => {
  it('arrives whole through 10 % loss', () => {
    const { nodes, network } = cluster(4, 2 * MIB, 0.1);
    const message = messageOf(2 * MIB, 7);
    nodes[0]!.broadcast(message);
    expect(network.advanceUntil(() => nodes.slice(1).every(({ arrivals }) => arrivals.length === 1), 60_000)).toBe(
      true,
    );
    for (const { arrivals } of nodes.slice(1)) expect(isWhole(arrivals[0]!.payload, message)).toBe(true);
  });

  it('whose origin dies half way is given up everywhere, which is told and counted, and its memory is free again', () => {
    const { nodes, network } = cluster(4, 2 * MIB);
    const [origin, ...others] = nodes;
    origin!.broadcast(messageOf(2 * MIB, 9));
    expect(network.advanceUntil(() => incomplete(others).bytes > MIB / 2, 10_000)).toBe(true);
    origin!.kill();
    network.advance(REASSEMBLY_STALL_MS + 40_000);
    for (const { engine, events, arrivals } of others) {
      expect(arrivals).toEqual([]);
      const lost = events.flatMap(event => (event.type === 'message_lost' ? event.message : []));
      expect(lost).toMatchObject([{ origin: { id: origin!.id }, sequence: 1, reason: 'stalled' }]);
      expect(lost[0]!.receivedBytes).toBeGreaterThan(0);
      expect(lost[0]!.missingSegments).toBeGreaterThan(0);
      expect(engine.metrics()).toMatchObject({
        'drop.reassembly_stalled': 1,
        incompleteMessages: 0,
        incompleteBytes: 0,
      });
    }
  });
});

describe('large messages', { tags: ['release'] }, () => {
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

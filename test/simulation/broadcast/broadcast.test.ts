import { describe, expect, it } from 'vitest';
import { startCluster, type VirtualCluster, type VirtualClusterOptions } from '../../support/engine/virtual-cluster.js';

function setUp(nodes: number, options: VirtualClusterOptions = {}, zones = 1): VirtualCluster {
  return startCluster(nodes, { seed: 2, ...options }, i => ({ zone: `zone-${i % zones}` }));
}

/** Bytes that differ everywhere, so that a segment in the wrong place is seen. */
function pattern(bytes: number): Uint8Array {
  return new Uint8Array(bytes).map((_, i) => (i * 31 + (i >> 8) * 7 + (i >> 16)) & 255);
}

describe('a broadcast', () => {
  it('of one byte, or of none, arrives as it was', () => {
    const cluster = setUp(3);
    cluster.nodes[0]!.broadcast(new Uint8Array(0));
    cluster.nodes[0]!.broadcast(Uint8Array.of(42));
    cluster.advance(100);
    for (const node of cluster.nodes.slice(1)) {
      expect(node.arrivals.map(arrival => [...arrival.payload])).toEqual([[], [42]]);
    }
  });

  it('tells its origin, zone, place in the stream and hops', () => {
    const cluster = setUp(2, {}, 2);
    const [sender, receiver] = cluster.nodes;
    sender!.broadcast(Uint8Array.of(1));
    sender!.broadcast(Uint8Array.of(2));
    cluster.advance(100);
    expect(receiver!.arrivals[1]).toMatchObject({
      origin: { id: sender!.id, zone: 'zone-0' },
      sequence: 2,
      hops: 1,
      receivedFrom: sender!.id,
    });
  });

  it('is handled only in the zones it names, and still crosses the others', () => {
    const cluster = setUp(30, { engine: { subscriptions: 2 } }, 3);
    cluster.nodes[0]!.broadcast(Uint8Array.of(1), ['zone-2', 'elsewhere']);
    cluster.advance(500);
    for (const node of cluster.nodes.slice(1)) {
      expect(node.arrivals.length).toBe(node.options.zone === 'zone-2' ? 1 : 0);
    }
  });

  it('larger than the limit is refused and nothing is sent', () => {
    const cluster = setUp(2, { engine: { maxMessageBytes: 10_000 } });
    cluster.advance(1_000);
    const sent = cluster.network.counts.sent;
    expect(cluster.nodes[0]!.broadcast(new Uint8Array(10_001))).toBe('too_large');
    expect(cluster.nodes[0]!.broadcast(new Uint8Array(10_000))).toBe('accepted');
    cluster.advance(100);
    expect(cluster.nodes[1]!.arrivals.length).toBe(1);
    expect(cluster.network.counts.sent).toBeGreaterThan(sent);
  });

  it('of 64 KiB crosses a network that reorders and duplicates 5 % of the datagrams', () => {
    const cluster = setUp(20, {
      conditions: { latencyMs: 10, reordering: 0.05, reorderingMs: 15, duplication: 0.05 },
    });
    const payload = pattern(65_536);
    cluster.nodes[7]!.broadcast(payload);
    cluster.advance(5_000);
    for (const node of cluster.nodes) {
      if (node === cluster.nodes[7]) continue;
      expect(node.arrivals.length).toBe(1);
      expect(Buffer.compare(node.arrivals[0]!.payload, payload)).toBe(0);
    }
  });

  it('of 1 MiB is whole everywhere at 10 % loss', () => {
    const cluster = setUp(6, { conditions: { latencyMs: 10, loss: 0.1 }, checkEvery: 100 });
    const payload = pattern(1_048_576);
    cluster.nodes[0]!.broadcast(payload);
    cluster.advance(10_000);
    for (const node of cluster.nodes.slice(1)) {
      expect(node.arrivals.length).toBe(1);
      expect(Buffer.compare(node.arrivals[0]!.payload, payload)).toBe(0);
    }
  });

  it('that was lost at the end of a burst is found by the digest that follows', () => {
    const cluster = setUp(2);
    const [sender, receiver] = cluster.nodes;
    cluster.advance(6_000);
    sender!.broadcast(Uint8Array.of(1));
    cluster.advance(20);
    cluster.network.partition([sender!.endpoint.address], [receiver!.endpoint.address]);
    sender!.broadcast(Uint8Array.of(2));
    cluster.advance(20);
    cluster.network.heal();
    cluster.advance(1_000);
    expect(receiver!.arrivals.map(arrival => arrival.payload[0])).toEqual([1, 2]);
  });

  it('that nobody can bring any more is counted as lost, once', () => {
    const cluster = setUp(2);
    const [sender, receiver] = cluster.nodes;
    sender!.broadcast(Uint8Array.of(1));
    cluster.advance(100);
    cluster.network.partition([sender!.endpoint.address], [receiver!.endpoint.address]);
    sender!.broadcast(Uint8Array.of(2));
    // Longer than the segment cache, shorter than the sessions: with a quick heartbeat the link would be gone.
    cluster.advance(9_000);
    cluster.network.heal();
    sender!.broadcast(Uint8Array.of(3));
    cluster.advance(60_000);
    const heard = receiver!.arrivals.map(arrival => arrival.payload[0]);
    const lost = receiver!.engine.metrics()['drop.segment_lost'];
    expect(heard.length + lost!).toBe(3);
  });

  it('that is large and overtaken by a small one reaches all, also as the first of its origin', () => {
    const cluster = setUp(20, { conditions: { latencyMs: 1 } });
    const [origin, ...others] = cluster.nodes;
    cluster.advance(10_000);
    origin!.broadcast(pattern(50_000));
    origin!.broadcast(pattern(10));
    cluster.advance(2_000);
    const sizes = others.map(({ arrivals }) => arrivals.map(({ payload }) => payload.length).toSorted((a, b) => a - b));
    expect(sizes).toEqual(others.map(() => [10, 50_000]));
  });

  it('that is large is not lost among others of an origin that was silent so far', () => {
    const cluster = setUp(12, { conditions: { latencyMs: 1 } });
    const [origin, ...others] = cluster.nodes;
    cluster.advance(10_000);
    for (let i = 0; i < 10; i++) origin!.broadcast(pattern(20_000));
    cluster.advance(5_000);
    expect(others.map(({ arrivals }) => arrivals.length)).toEqual(others.map(() => 10));
  });

  it('is missed when its datagram is lost, also as one of the first of its origin and after a long silence', () => {
    const cluster = setUp(2, { conditions: { latencyMs: 1 } });
    const [origin, receiver] = cluster.nodes;
    const sent: number[] = [];
    for (let round = 0; round < 3; round++) {
      cluster.network.partition([origin!.endpoint.address]);
      for (let i = 0; i < 3; i++) origin!.broadcast(Uint8Array.of(sent.push(sent.length) - 1));
      cluster.advance(2);
      cluster.network.heal();
      cluster.advance(11 * 60_000);
    }
    expect(receiver!.arrivals.map(({ payload }) => payload[0])).toEqual(sent);
  });

  it('that waits for a node that stalled is there soon after it goes on', () => {
    const cluster = setUp(2, { conditions: { latencyMs: 0.2 } });
    const [origin, receiver] = cluster.nodes;
    // Its link has found a rate.
    for (let i = 0; i < 40; i++) {
      origin!.broadcast(pattern(20_000));
      cluster.advance(20);
    }
    cluster.advance(1_000);
    const before = receiver!.arrivals.length;
    receiver!.pause();
    origin!.broadcast(pattern(300_000));
    cluster.advance(2_000);
    receiver!.resume();
    expect(cluster.network.advanceUntil(() => receiver!.arrivals.length === before + 1, 100)).toBe(true);
  });

  it('of a node that started anew under its old id is told from those of its former life', () => {
    const cluster = setUp(3);
    const former = cluster.nodes[2]!;
    former.broadcast(Uint8Array.of(1));
    cluster.advance(100);
    former.kill();
    cluster.advance(1_000);
    const again = cluster.add({ id: former.id, endpoint: former.endpoint });
    cluster.advance(10_000);
    again.broadcast(Uint8Array.of(2));
    cluster.advance(1_000);
    for (const node of cluster.nodes.slice(0, 2)) {
      expect(node.arrivals.map(arrival => arrival.payload[0])).toEqual([1, 2]);
    }
  });
});

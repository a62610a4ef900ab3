import { describe, expect, it } from 'vitest';
import { REASSEMBLY_STALL_MS } from '../../../lib/engine/broadcast/message/reassembly.js';
import { cluster, incomplete, isWhole, messageOf, MIB } from './large-message-cluster.js';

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

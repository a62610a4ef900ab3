import { describe, expect, it } from 'vitest';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';

export function testBroadcastUnderLoss(losses: number[], seeds: number[]) {
  describe('a broadcast', () => {
    it.each(losses.flatMap(loss => seeds.map(seed => [loss, seed])))(
      'reaches all 50 nodes at a loss of %d, each exactly once: seed %i',
      (loss, seed) => {
        const cluster = new VirtualCluster({ seed, conditions: { latencyMs: 20, loss }, checkEvery: 50 });
        for (let i = 0; i < 50; i++) cluster.add();
        cluster.join(120_000);
        for (let i = 0; i < 50; i++) {
          cluster.nodes[(i * 7) % 50]!.broadcast(Uint8Array.of(i));
          cluster.advance(100);
        }
        cluster.advance(15_000);
        for (const node of cluster.nodes) {
          const own = cluster.nodes.indexOf(node);
          const expected = Array.from({ length: 50 }, (_, i) => i).filter(i => (i * 7) % 50 !== own);
          expect(node.arrivals.map(arrival => arrival.payload[0]!).sort((a, b) => a - b)).toEqual(expected);
        }
      },
    );
  });
}

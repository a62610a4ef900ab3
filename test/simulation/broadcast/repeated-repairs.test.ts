import { expect, it } from 'vitest';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';

it('repeats a segment once, however often a slow link asks for it before it has left', () => {
  let fullest = 0;
  for (let seed = 1; seed <= 15; seed++) {
    const cluster = new VirtualCluster({ seed, checkEvery: 0, conditions: { latencyMs: 5, jitterMs: 20, loss: 0.2 } });
    const origin = cluster.add();
    const other = cluster.add();
    cluster.join();
    cluster.advance(5_000);
    for (let sent = 1; sent <= 6; sent++) {
      expect(origin.broadcast(new Uint8Array(100_000))).toBe('accepted');
      const hasArrived = () => {
        fullest = Math.max(fullest, origin.engine.peers.waitingBytes);
        return other.arrivals.length === sent;
      };
      expect(cluster.network.advanceUntil(hasArrived, 60_000)).toBe(true);
      cluster.advance(3_000);
    }
  }
  expect(fullest).toBeLessThan(120_000);
});

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LoopbackCluster, pause, until } from '../support/nodes/loopback-cluster.js';

let cluster: LoopbackCluster;
beforeEach(() => {
  cluster = new LoopbackCluster();
});
afterEach(() => cluster.close());

/** Long enough for a second copy to be delivered, were there one. */
const GRACE_MS = 500;

/** All nodes share one event loop, and other tests share its processor. */
const DELIVERY_TIMEOUT_MS = 180_000;

describe('real nodes on loopback', () => {
  it('a hundred: all ready, 20 broadcasts, each handled exactly once by each of the 99 others', async () => {
    for (let i = 0; i < 100; i++) await cluster.add({ zone: `zone-${i % 3}` });
    await cluster.ready();
    for (let i = 0; i < 20; i++) await cluster.nodes[(i * 37) % 100]!.broadcast(Buffer.from(`message ${i}`));
    await until(() => cluster.received.reduce((sum, list) => sum + list.length, 0) >= 20 * 99, DELIVERY_TIMEOUT_MS);
    await pause(GRACE_MS);
    for (const [node, list] of cluster.received.entries()) {
      const expected = Array.from({ length: 20 }, (_, i) => i).filter(i => (i * 37) % 100 !== node);
      expect(list.map(({ payload }) => payload.toString()).sort()).toEqual(expected.map(i => `message ${i}`).sort());
    }
  });
});

import { expect, it } from 'vitest';
import { startCluster } from '../../support/engine/virtual-cluster.js';

it('a node whose clock is set right a second after its start joins at once, and not with its next round of Hellos', () => {
  const cluster = startCluster(5);
  const { network } = cluster;
  const setAt = network.now() + 1_000;
  const late = cluster.add({ wallClock: () => network.wallClock() - (network.now() < setAt ? 3_600_000 : 0) });
  expect(network.advanceUntil(() => late.engine.isReady, 3_000)).toBe(true);
});

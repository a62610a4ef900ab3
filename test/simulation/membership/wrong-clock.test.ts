import { expect, it } from 'vitest';
import { startCluster } from '../../support/engine/virtual-cluster.js';

it('a node joins within two seconds after its clock is corrected', () => {
  const cluster = startCluster(5);
  const { network } = cluster;
  const setAt = network.now() + 1_000;
  const late = cluster.add({ wallClock: () => network.wallClock() - (network.now() < setAt ? 3_600_000 : 0) });
  expect(network.advanceUntil(() => late.engine.isReady, 3_000)).toBe(true);
});

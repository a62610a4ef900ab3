import { expect, it } from 'vitest';
import { startCluster } from '../../../support/engine/virtual-cluster.js';

it('spreads the rekeying of nodes that start together', () => {
  const cluster = startCluster(16, { seed: 1, checkEvery: 0 });
  cluster.advance(10_000);
  const sessions = cluster.nodes.flatMap(({ engine }) => engine.links.map(peer => peer.current));
  const times = sessions.filter(({ role }) => role === 'initiator').map(({ rekeyAt }) => rekeyAt);
  expect(times.length).toBeGreaterThan(40);
  const busiest = Math.max(...times.map(from => times.filter(at => at >= from && at < from + 24_000).length));
  expect(busiest / times.length).toBeLessThan(0.5);
});

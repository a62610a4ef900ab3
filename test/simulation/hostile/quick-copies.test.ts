import { expect, it } from 'vitest';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';

const ELSEWHERE = { address: '192.0.2.1', port: 6969 };

it('a replayed Hello from another address closes no link', () => {
  const cluster = new VirtualCluster({ checkEvery: 0, conditions: { latencyMs: 20 } });
  const { network, nodes } = cluster;
  for (let i = 0; i < 5; i++) cluster.add();
  cluster.join();
  cluster.advance(10_000);
  let copies = 0;
  network.onDatagram = (_from, to, datagram) => {
    const target = nodes.find(({ endpoint }) => endpoint.address === to.address);
    // As long as a Hello with its envelope and any padding.
    if (target === undefined || datagram.length < 168 || datagram.length > 231) return;
    copies++;
    const copy = datagram.slice();
    network.schedule(network.now() + 5, () => target.inject(ELSEWHERE, copy));
  };
  // All sessions are made anew, or have ended, by then.
  cluster.advance(240_000);
  expect(copies).toBeGreaterThan(20);
  expect(cluster.isJoined).toBe(true);
});

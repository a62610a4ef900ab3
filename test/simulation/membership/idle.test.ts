import { expect, it, vi } from 'vitest';
import { createDeployment, startInstances } from '../../support/nodes/deployment.js';
import { startCluster } from '../../support/engine/virtual-cluster.js';
import { GwyhEngine } from '../../../lib/engine/index.js';

const NODES = 12;
const SECONDS = 60;

// An idle process spends its CPU time on waking up, for a datagram or a timer.
it('an idle node sends under 2.2 datagrams a second, and its engine wakes under 1.4 times', async () => {
  const deployment = createDeployment(1, { latencyMs: 0.3 });
  await startInstances(deployment, NODES);
  await deployment.pass(20_000);
  const { counts } = deployment.network;
  const sentBefore = counts.sent;
  const timeouts = vi.spyOn(GwyhEngine.prototype, 'timeout');
  await deployment.pass(SECONDS * 1_000);
  const wakeUps = timeouts.mock.calls.length;
  timeouts.mockRestore();
  expect((counts.sent - sentBefore) / NODES / SECONDS).toBeLessThan(2.2);
  expect(wakeUps / NODES / SECONDS).toBeLessThan(1.4);
});

it('an idle cluster suspects a crashed node within 2.1 s on average', () => {
  const cluster = startCluster(NODES, { conditions: { latencyMs: 0.3 }, checkEvery: 0 });
  const { network, nodes } = cluster;
  let totalMs = 0;
  for (const crashed of nodes.slice(1)) {
    cluster.advance(15_000);
    crashed.kill();
    const crashedAt = network.now();
    const isSuspected = () =>
      nodes.every(({ isRunning, engine }) => !isRunning || engine.member(crashed.id)?.state !== 'up');
    network.advanceUntil(isSuspected, 10_000);
    totalMs += network.now() - crashedAt;
    cluster.advance(5_000);
    cluster.restart(crashed);
  }
  expect(totalMs / (NODES - 1)).toBeLessThan(2_100);
});

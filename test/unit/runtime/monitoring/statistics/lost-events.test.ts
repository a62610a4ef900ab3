import { expect, it } from 'vitest';
import { createDeployment, emitEvents } from '../../../../support/nodes/deployment.js';

it('counts direct events that expired during an outage in drop.segment_lost', async () => {
  const deployment = createDeployment(1, {}, { repairCache: { maxAgeMs: 5_000 } });
  for (let i = 0; i < 3; i++) await deployment.start();
  await deployment.until(() => deployment.isWhole);
  await deployment.pass(2_000);
  const [emitter, cutOff, other] = deployment.instances;
  deployment.network.partition([cutOff.host]);
  emitEvents(deployment, emitter, 10, 40);
  // Longer than the 20 s for which the unicast stream keeps them.
  await deployment.pass(30_000);
  deployment.network.heal();
  await deployment.pass(20_000);
  expect(cutOff.node.metrics().broadcastsDelivered).toBe(0);
  // Gossiped notices expire too.
  expect(cutOff.node.metrics()['drop.segment_lost']).toBeGreaterThanOrEqual(10);
  expect(other.node.metrics()['drop.segment_lost']).toBe(0);
});

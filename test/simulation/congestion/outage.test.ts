import { describe, expect, it } from 'vitest';
import { createDeployment, emitEvents, startInstances } from '../../support/nodes/deployment.js';

describe.each([
  ['an unused link', false],
  ['a link that has carried a burst', true],
])('%s', (_, isWarm) => {
  it.each([10, 80, 500, 2_500, 4_000])('delivers a burst within 1.5 s after an outage of %i ms', async outageMs => {
    const deployment = createDeployment(2, { latencyMs: 2 });
    const [emitter, , listener] = await startInstances(deployment, 3);
    await deployment.pass(3_000);
    if (isWarm) {
      emitEvents(deployment, emitter, 300, 1_000);
      await deployment.pass(1_000);
    }
    deployment.network.partition([listener.host]);
    emitEvents(deployment, emitter, 300, 1_000);
    await deployment.pass(outageMs);
    deployment.network.heal();
    await deployment.pass(1_500);
    expect(listener.handled).toHaveLength(isWarm ? 600 : 300);
  });
});

it.each([6_000, 7_000, 10_000, 12_000])('a link is as fast as a new one after an outage of %i ms', async outageMs => {
  // With such a long detection time, the session outlasts the outage.
  const deployment = createDeployment(2, { latencyMs: 2 }, { detectionTimeMs: 30_000 });
  const [emitter, listener] = await startInstances(deployment, 2);
  await deployment.pass(3_000);
  deployment.network.partition([listener.host]);
  emitEvents(deployment, emitter, 300, 1_000);
  await deployment.pass(outageMs);
  deployment.network.heal();
  await deployment.pass(2_000);
  expect(listener.handled).toHaveLength(300);
});

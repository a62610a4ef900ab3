import { expect, it } from 'vitest';
import { createDeployment, emitEvents, startInstances, undeliveredBy } from '../../support/nodes/deployment.js';

async function joinDuringClose(deployment, emitter, delayMs: number) {
  emitter.close();
  await deployment.pass(delayMs);
  const newcomer = await deployment.start({ peers: [emitter.host] });
  await deployment.pass(20_000);
  return newcomer;
}

it.each([1_500, 3_000])('an instance that joins %i ms into a close gets the unconfirmed events', async delayMs => {
  const deployment = createDeployment(1, {}, { isGossipOnly: true });
  const [emitter, listener] = await startInstances(deployment, 2);
  emitEvents(deployment, emitter, 3);
  await deployment.pass(10_000);
  listener.crash();
  emitEvents(deployment, emitter, 4);
  const newcomer = await joinDuringClose(deployment, emitter, delayMs);
  expect([...newcomer.handledAt.keys()]).toEqual([3, 4, 5, 6]);
  expect([undeliveredBy(emitter), newcomer.missed]).toEqual([0, []]);
});

it.each([
  [4_500, [0, 1]],
  [5_500, [1]],
])('if the first of two events is %i ms old at a close, a newcomer gets %j', async (ageMs, expected) => {
  // The close waits only while the crashed listener counts as a member.
  const deployment = createDeployment(1, {}, { isGossipOnly: true, detectionTimeMs: 20_000 });
  const [emitter, listener] = await startInstances(deployment, 2);
  listener.crash();
  emitEvents(deployment, emitter);
  await deployment.pass(ageMs);
  emitEvents(deployment, emitter);
  const newcomer = await joinDuringClose(deployment, emitter, 1_500);
  expect([...newcomer.handledAt.keys()]).toEqual(expected);
});

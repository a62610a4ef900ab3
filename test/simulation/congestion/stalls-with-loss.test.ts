import { describe, expect, it } from 'vitest';
import { createDeployment, emitEvents, listenTo, waitUntilWhole } from '../../support/nodes/deployment.js';
import { randomStalls, withStalls } from './stalling-pair.js';

describe.each([1, 2])('a stalling listener on a path with random loss, seed %i', seed => {
  it.each([
    { bytes: 200, loss: 0.15, maxMedianMs: 250 },
    { bytes: 4_000, loss: 0.05, maxMedianMs: 500 },
  ])('keeps up with events of $bytes bytes', async ({ bytes, loss, maxMedianMs }) => {
    const deployment = createDeployment(seed, { latencyMs: 10 }, { patterns: [], maxDatagramBytes: 1_452 });
    const { network } = deployment;
    const stalls = randomStalls(seed, 10, 90).filter(([from]) => from > 3_000);
    const emitter = await deployment.start();
    const listener = await deployment.start({ network: withStalls(network, stalls) });
    listenTo(listener, ['p1']);
    await waitUntilWhole(deployment);
    await deployment.pass(3_000);

    network.conditions = () => ({ latencyMs: 10, loss });
    for (let i = 0; i < 500; i++) {
      emitEvents(deployment, emitter, 1, bytes, undefined, 'p1');
      await deployment.pass(20);
    }
    await deployment.pass(3_000);

    expect(listener.handled).toHaveLength(500);
    const delaysMs = deployment.events.map(({ number, emittedAt }) => listener.handledAt.get(number) - emittedAt);
    expect(delaysMs.toSorted((a, b) => a - b)[250]).toBeLessThan(maxMedianMs);
  });
});

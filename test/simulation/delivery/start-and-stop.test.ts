import { describe, expect, it } from 'vitest';
import {
  createDeployment,
  emitEvents,
  startInstances,
  undeliveredBy,
  unhandledIn,
} from '../../support/nodes/deployment.js';
import type { NodeCluster } from '../../support/nodes/node-cluster.js';

/** Returns how long it took, ms. */
async function close(deployment: NodeCluster, instance) {
  instance.close();
  await deployment.until(() => instance.isClosed);
  return deployment.network.now() - instance.endedAt;
}

describe('events emitted before the first link', () => {
  it('are accepted at once, and arrive in order on joining', async () => {
    const deployment = createDeployment(1);
    const first = await deployment.start();
    emitEvents(deployment, first, 3);
    emitEvents(deployment, first, 6, 1_000_000);
    await deployment.pass(0);
    expect(deployment.events).toHaveLength(9);
    await deployment.pass(20_000);
    const second = await deployment.start();
    await deployment.pass(20_000);
    expect([...second.handledAt.keys()]).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8]);
    expect([undeliveredBy(first), second.missed]).toEqual([0, []]);
  });

  it('expire, which the sender and the nodes that were running report', async () => {
    const deployment = createDeployment(1);
    const [running] = await startInstances(deployment, 2);
    await deployment.pass(1_000);
    const sender = await deployment.start();
    deployment.network.partition([sender.host]);
    emitEvents(deployment, sender, 2);
    await deployment.pass(60_000);
    const later = await deployment.start();
    await deployment.pass(3_000);
    emitEvents(deployment, sender);
    deployment.network.heal();
    await deployment.pass(80_000);
    expect(undeliveredBy(sender)).toBe(2);
    expect(running.missed).toMatchObject([{ reason: 'lost', count: 2 }]);
    expect(later.missed).toEqual([]);
    expect([running, later].map(({ handledAt }) => [...handledAt.keys()])).toEqual([[2], [2]]);
  });

  it('are bounded by repairCache.maxBytes', async () => {
    const deployment = createDeployment(1);
    const lone = await deployment.start({ maxMessageBytes: 20_000, repairCache: { maxBytes: 100_000 } });
    emitEvents(deployment, lone, 50, 19_000);
    expect(lone.node.metrics()).toMatchObject({ broadcastsHeld: 5, 'drop.not_joined': 45 });
  });
});

describe('close()', () => {
  it.each([0.02, 0.1])('hands over the events of 100 jobs at a loss of %f', async loss => {
    const deployment = createDeployment(1, { loss });
    await startInstances(deployment, 3);
    await deployment.pass(1_000);
    for (let i = 0; i < 100; i++) {
      const job = await deployment.start();
      emitEvents(deployment, job, 5, i % 10 === 0 ? 10_000 : 700);
      await close(deployment, job);
      expect(job.warnings).toEqual([]);
    }
    await deployment.pass(15_000);
    expect(deployment.events).toHaveLength(500);
    expect(unhandledIn(deployment)).toEqual([]);
    expect(deployment.missed).toEqual([]);
  });

  it.each([0, 3])('returns at once on a lone node with %i events', async count => {
    const deployment = createDeployment(1);
    const lone = await deployment.start();
    await deployment.pass(100);
    emitEvents(deployment, lone, count);
    expect(await close(deployment, lone)).toBe(0);
    expect(undeliveredBy(lone)).toBe(count);
  });

  it('gives up after closeTimeoutMs, and counts events rather than segments', async () => {
    const deployment = createDeployment(1, {}, { closeTimeoutMs: 1_500 });
    const [sender] = await startInstances(deployment, 2);
    emitEvents(deployment, sender, 7);
    await deployment.pass(3_000);
    deployment.network.partition([sender.host]);
    emitEvents(deployment, sender, 2, 3_000);
    emitEvents(deployment, sender, 2);
    const ms = await close(deployment, sender);
    expect(ms).toBeGreaterThanOrEqual(1_500);
    expect(ms).toBeLessThan(1_700);
    expect(sender.warnings).toEqual([expect.stringMatching(/^4 events were not delivered/)]);
  });
});

it.each([5, 100])('a newcomer gets an event from the %i ms between isReady and the end of that turn', async turnMs => {
  const deployment = createDeployment(1);
  const [emitter] = await startInstances(deployment, 2);
  await deployment.pass(10_000);
  // An emitter's first event would be gossiped.
  emitEvents(deployment, emitter);
  await deployment.pass(10_000);
  const newcomer = await deployment.start();
  const { network, node } = newcomer;
  const { endOfTurn } = network;
  network.endOfTurn = callback => network.schedule(network.now() + turnMs, callback);
  for (let ms = 0; ms < 10_000 && !node.isReady; ms++) await deployment.network.run(1);
  network.endOfTurn = endOfTurn;
  expect([node.isReady, newcomer.joinedAt]).toEqual([true, Infinity]);

  emitEvents(deployment, emitter);
  await deployment.pass(20_000);
  expect([[...newcomer.handledAt.keys()], newcomer.missed]).toEqual([[1], []]);
});

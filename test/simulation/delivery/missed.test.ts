import { expect, it } from 'vitest';
import {
  createDeployment,
  emitEvents,
  startInstances,
  undeliveredBy,
  unhandledIn,
} from '../../support/nodes/deployment.js';
import type { NodeCluster } from '../../support/nodes/node-cluster.js';

async function cut(deployment: NodeCluster, instance, ms: number, meanwhile: () => unknown) {
  deployment.network.partition([instance.host]);
  await meanwhile();
  await deployment.pass(ms);
  deployment.network.heal();
  await deployment.pass(15_000);
}

it.each([
  ['was heard before', 1, 60_000],
  ['was never heard', 0, 60_000],
  ['was forgotten meanwhile', 1, 720_000],
])('names origin and count, once, if the origin %s', async (_, before, ms) => {
  const deployment = createDeployment(1);
  const [origin, ...others] = await startInstances(deployment, 5);
  await deployment.pass(1_000);
  emitEvents(deployment, origin, before);
  await deployment.pass(2_000);
  await cut(deployment, origin, ms, () => emitEvents(deployment, origin, 3));
  const expected = [{ reason: 'lost', origin: { id: origin.node.id }, count: 3 }];
  for (const { missed } of others) expect(missed).toMatchObject(expected);
  emitEvents(deployment, origin);
  await deployment.pass(120_000);
  for (const { missed, warnings, handledAt } of others) {
    expect(missed).toMatchObject(expected);
    expect(warnings).toEqual([expect.stringContaining(`Missed up to 3 events from node ${origin.node.id}`)]);
    expect(handledAt.size).toBe(before + 1);
  }
  expect(undeliveredBy(origin)).toBe(3);
});

it('coalesces the events of jobs that came and went during a cut', async () => {
  const deployment = createDeployment(1);
  const [isolated] = await startInstances(deployment, 3);
  await cut(deployment, isolated, 900_000, async () => {
    for (let i = 0; i < 4; i++) {
      const job = await deployment.start();
      emitEvents(deployment, job, 2);
      job.close();
    }
  });
  expect(deployment.missed).toEqual(isolated.missed);
  expect(isolated.missed).toMatchObject([{ reason: 'lost', origin: undefined, count: 8 }]);
});

it('repairs a cut of 5 minutes if repairCache.maxAgeMs covers it', async () => {
  const deployment = createDeployment(1, {}, { repairCache: { maxAgeMs: 400_000 } });
  const [a, b] = await startInstances(deployment, 4);
  emitEvents(deployment, b, 1, 900_000);
  await deployment.pass(10);
  await cut(deployment, a, 300_000, () => [a, b].forEach(origin => emitEvents(deployment, origin, 20, 3_000)));
  expect(deployment.events).toHaveLength(41);
  expect(unhandledIn(deployment)).toEqual([]);
  expect(deployment.missed).toEqual([]);
});

it.each([1_050, 1_500, 20_000])('reports an event of %i bytes above the limit, if it is in scope', async bytes => {
  const deployment = createDeployment(1);
  const strict = await deployment.start({ maxMessageBytes: 1_024 });
  const [, origin] = await startInstances(deployment, 1);
  emitEvents(deployment, origin, 1, bytes, ['elsewhere']);
  emitEvents(deployment, origin, 1, bytes);
  await deployment.pass(60_000);
  expect(strict.missed).toMatchObject([{ reason: 'too_large', origin: { id: origin.node.id }, count: 1 }]);
});

it.each([
  ['reports a gossiped', true, 0, [{ reason: 'delayed', count: 1 }]],
  ['splits a direct', false, 1, []],
])('%s event that cannot pass a link which is otherwise up', async (_, isGossipOnly, handled, missed) => {
  const deployment = createDeployment(1, {}, { isGossipOnly });
  const [origin, receiver] = await startInstances(deployment, 2);
  const { network } = deployment;
  const send = network.send.bind(network);
  network.send = (from, to, datagram) => void (datagram.length < 900 && send(from, to, datagram));
  emitEvents(deployment, origin, 1, 1_000);
  await deployment.pass(15_000);
  expect(receiver.missed).toMatchObject(missed);
  expect(receiver.handled).toHaveLength(handled);
});

it('sends no positions while the cluster is idle', async () => {
  const deployment = createDeployment(1, {}, { isGossipOnly: true });
  const all = await startInstances(deployment, 6);
  for (const origin of all) emitEvents(deployment, origin);
  await deployment.pass(40_000);
  const sent = () => all.reduce((sum, { node }) => sum + node.metrics().positionsSent, 0);
  const before = sent();
  await deployment.pass(300_000);
  expect(before).toBeGreaterThan(0);
  expect(sent()).toBe(before);
});

it('reports the losses of many origins over a path of 600 bytes', async () => {
  const deployment = createDeployment(1);
  const { network } = deployment;
  const [narrow] = await startInstances(deployment, 2);
  const send = network.send.bind(network);
  network.send = (from, to, datagram) =>
    void ((to.address !== narrow.host || datagram.length <= 600) && send(from, to, datagram));
  await cut(deployment, narrow, 60_000, async () => {
    for (let i = 0; i < 30; i++) {
      const job = await deployment.start();
      emitEvents(deployment, job);
      job.close();
      await deployment.until(() => job.isClosed);
    }
  });
  expect(narrow.missed.reduce((sum, { count }) => sum + count, 0)).toBe(30);
});

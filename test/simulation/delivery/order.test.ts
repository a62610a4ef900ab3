import { expect, it } from 'vitest';
import { createDeployment, emitEvents, startInstances } from '../../support/nodes/deployment.js';

const numbersAt = instance => instance.handled.map(({ number }) => number);
const upTo = length => Array.from({ length }, (_, i) => i);

async function emitMixed(options) {
  const deployment = createDeployment(1, { loss: 0.1, jitterMs: 2 }, options);
  const [origin, ...others] = await startInstances(deployment, 4);
  for (let i = 0; i < 90; i++) {
    emitEvents(deployment, origin, 1, [2_000, 40, 20_000][i % 3], i % 4 === 0 ? ['default'] : undefined);
    if (i % 2 === 1) await deployment.pass(10);
  }
  await deployment.pass(5_000);
  return others.map(numbersAt);
}

/** Gossiped event 1 reaches nobody, and requests for it do not reach its origin. */
async function loseOne() {
  const deployment = createDeployment(1, {}, { isGossipOnly: true });
  const [origin, receiver] = await startInstances(deployment, 3);
  const { network, instances } = deployment;
  emitEvents(deployment, origin);
  await deployment.pass(4_000);
  network.partition([origin.host]);
  emitEvents(deployment, origin);
  await deployment.pass(1);
  network.heal();
  for (const other of instances.slice(1)) network.block(other.endpoint, origin.endpoint);
  return { deployment, origin, receiver };
}

it.each([false, true])('events arrive in order across sizes, zones and loss (gossip only: %s)', async isGossipOnly => {
  expect(await emitMixed({ isGossipOnly })).toEqual([upTo(90), upTo(90), upTo(90)]);
});

it('with ordered: false, a gossiped event does not wait for earlier ones', async () => {
  const [numbers] = await emitMixed({ ordered: false, isGossipOnly: true });
  expect(numbers).not.toEqual(upTo(90));
  expect(numbers.toSorted((a, b) => a - b)).toEqual(upTo(90));
});

it('an event behind a gap that nobody can repair follows missed within 15 s', async () => {
  const { deployment, origin, receiver } = await loseOne();
  emitEvents(deployment, origin);
  await deployment.pass(10);
  origin.crash();
  await deployment.pass(5_000);
  expect(numbersAt(receiver)).toEqual([0]);
  await deployment.pass(10_000);
  expect(receiver.handled).toMatchObject([
    { number: 0, missed: 0 },
    { number: 2, missed: 1 },
  ]);
  expect(receiver.node.metrics().eventsHeldBytes).toBe(0);
});

it('a channel without order passes a gap that holds one with order', async () => {
  const { deployment, origin, receiver } = await loseOne();
  const received = [];
  for (const ordered of [true, false]) {
    receiver.node.channel(`${ordered}`, { ordered }).onBroadcast(() => received.push(ordered));
    void origin.node.channel(`${ordered}`).broadcast(Buffer.alloc(1));
  }
  await deployment.pass(500);
  expect(received).toEqual([false]);
  deployment.network.heal();
  await deployment.pass(2_000);
  expect([received, numbersAt(receiver)]).toEqual([[false, true], upTo(2)]);
});

it('events that a peer has received are not counted as undelivered when it leaves', async () => {
  const deployment = createDeployment(1);
  const [origin, receiver] = await startInstances(deployment, 2);
  await deployment.pass(5_000);
  emitEvents(deployment, origin, 10);
  await deployment.pass(100);
  receiver.close();
  await deployment.pass(60_000);
  expect([receiver.handled.length, origin.node.metrics().broadcastsUndelivered]).toEqual([10, 0]);
});

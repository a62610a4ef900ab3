import { expect, it } from 'vitest';
import { addHost, createSwitch, joinAll, upTo } from './switch.js';

const ORDERS = { 'order.*': null };

async function startListeners(count) {
  const hosts = createSwitch();
  const listeners = [];
  for (const _ of upTo(count)) listeners.push(await addHost(hosts, ORDERS));
  await joinAll(hosts);
  return { hosts, listeners };
}

/** An event of this size is alone in its batch, so listeners know every topic. */
async function emitOrders(hosts, emitter, topics) {
  for (const id of upTo(topics)) void emitter.emit(`order.${id}`, id, 1_024);
  await hosts.pass(500, 50);
}

async function addEmitter(hosts, topics) {
  const emitter = await addHost(hosts, { other: null });
  await hosts.pass(2_000, 250);
  await emitOrders(hosts, emitter, topics);
  return emitter;
}

/** What the cluster sends within this time of a listener's start. */
async function bytesOfJoin(hosts, ms, onStart) {
  let bytes = 0;
  hosts.network.onDatagram = (_from, _to, { length }) => void (bytes += length);
  const newcomer = await addHost(hosts, ORDERS);
  await onStart?.(newcomer);
  await hosts.pass(ms, 250);
  expect(newcomer.missed).toEqual([]);
  return bytes;
}

it('a join costs about the same after ten emitters have crashed', async () => {
  const costs = [];
  for (const crashes of [0, 10]) {
    const { hosts } = await startListeners(4);
    for (const _ of upTo(crashes)) (await addEmitter(hosts, 20)).crash();
    await hosts.pass(3_600_000, 60_000);
    costs.push(await bytesOfJoin(hosts, 3_000));
  }
  expect(costs[1]).toBeLessThan(1.5 * costs[0]);
});

it.each([
  ['stays', false],
  ['dies at once', true],
])('a new listener that %s costs about the same after 1 topic and after 1,000', async (_, dies) => {
  const costs = [];
  for (const topics of [1, 1_000]) {
    const { hosts, listeners } = await startListeners(4);
    const emitter = await addEmitter(hosts, topics);
    await hosts.pass(90_000, 5_000);
    const dieUngreeted = async newcomer => {
      hosts.cut(emitter, newcomer);
      await hosts.until(() => listeners[0].node.members().some(({ id }) => id === newcomer.node.id));
      await hosts.pass(50);
      newcomer.crash();
    };
    costs.push(await bytesOfJoin(hosts, dies ? 15_000 : 3_000, dies ? dieUngreeted : undefined));
  }
  expect(costs[1]).toBeLessThan(1.5 * costs[0]);
});

it.each([
  [60_000, 0],
  [60_000, 0.1],
  [720_000, 0],
])('a listener that returns %i ms after an emitter’s crash raises missed, at a loss of %d', async (ms, loss) => {
  const { hosts, listeners } = await startListeners(3);
  const cutOff = listeners.at(-1);
  hosts.network.partition([cutOff.host]);
  await hosts.pass(30_000, 1_000);
  const emitter = await addEmitter(hosts, 20);
  emitter.crash();
  await hosts.pass(ms, 10_000);
  hosts.loss = loss;
  hosts.network.heal();
  await hosts.until(() => hosts.isWhole);
  await hosts.pass(15_000, 250);
  expect(cutOff.missed).toContainEqual(
    expect.objectContaining({ origin: expect.objectContaining({ id: emitter.node.id }), count: 20 }),
  );
});

import { expect, it } from 'vitest';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { addHost, createSwitch, joinAll, upTo } from './switch.js';

/** The emitter has met congestion, so only a fence can tell a listener that is cut off from it. */
async function startCongested() {
  disableRelays();
  const hosts = createSwitch();
  const emitter = await addHost(hosts);
  const orders = await addHost(hosts, { 'order.*': null });
  const mails = await addHost(hosts, { 'mail.*': null });
  const bystanders = [];
  for (const _ of upTo(5)) bystanders.push(await addHost(hosts, { other: null }));
  await joinAll(hosts);
  emitter.node['engine'].context.pressure.congestedAt = Infinity;
  return { hosts, emitter, orders, mails, bystanders };
}

it('a cut-off listener costs other members the same with one pattern as with an id in each', async () => {
  const received = [];
  for (const patternOf of [() => 'order.1', id => `order.${id}`]) {
    const { hosts, emitter, orders, bystanders } = await startCongested();
    const sum = () => bystanders.reduce((bytes, { node }) => bytes + node.metrics().bytesReceived, 0);
    hosts.cut(emitter, orders);
    const before = sum();
    for (const id of upTo(1_500)) {
      void emitter.emit(patternOf(id), id);
      if (id % 5 === 4) await hosts.pass(50, 50);
    }
    received.push(sum() - before);
    expect(orders.missed.length).toBeGreaterThan(0);
    expect(bystanders.flatMap(({ missed }) => missed)).toEqual([]);
  }
  expect(received[1]).toBeLessThan(1.2 * received[0]);
});

it.each([0, 1_000, 3_500, 4_500, 7_000])(
  'two cut-off listeners each raise missed within 15 s of their event, if the events are %d ms apart',
  async apartMs => {
    const { hosts, emitter, orders, mails } = await startCongested();
    for (const pattern of ['order.0', 'mail.0']) void emitter.emit(pattern);
    await hosts.pass(5_000, 50);
    hosts.cut(emitter, orders);
    hosts.cut(emitter, mails);
    void emitter.emit('order.1');
    await hosts.pass(apartMs, 50);
    void emitter.emit('mail.1');
    await hosts.pass(15_000 - apartMs, 50);
    expect(orders.missed).toHaveLength(1);
    await hosts.pass(apartMs, 50);
    expect(mails.missed).toHaveLength(1);
  },
);

it.each([
  ['is calm', -Infinity],
  ['is congested', Infinity],
])('a cut-off replica raises missed for an event for its service, if the emitter %s', async (_, congestedAt) => {
  disableRelays();
  const hosts = createSwitch();
  const emitter = await addHost(hosts);
  const replicas = [];
  for (const _ of upTo(2)) replicas.push(await addHost(hosts, { paid: null }, { service: 'billing' }));
  const other = await addHost(hosts, { paid: null }, { service: 'mail' });
  await joinAll(hosts);
  emitter.node['engine'].context.pressure.congestedAt = congestedAt;
  hosts.cut(emitter, replicas[0]);
  emitter.client.forService('billing').emit('paid', { id: 1 });
  await hosts.pass(15_000, 50);
  expect([...replicas, other].map(host => host.ids())).toEqual([[], [1], []]);
  expect([...replicas, other].map(host => host.missed.length)).toEqual([1, 0, 0]);

  hosts.network.heal();
  await hosts.pass(10_000, 50);
  expect(replicas[0].ids()).toEqual([1]);
  expect(emitter.node.metrics().groupEventsLost).toBe(0);
});

it('a listener gets the event of an emitter whose leave arrives, but not its farewell', async () => {
  disableRelays();
  const hosts = createSwitch();
  const emitter = await addHost(hosts);
  const listeners = [];
  for (const _ of upTo(3)) listeners.push(await addHost(hosts, { paid: null }));
  await joinAll(hosts);
  await Promise.all([emitter.emit('paid', 0), hosts.pass(5_000)]);
  let hasLeft = false;
  listeners[1].node.on('left', () => (hasLeft = true));
  hosts.cut(emitter, listeners[0]);
  emitter.node['running'].messaging.events.sender.farewell.say = () => undefined;
  await Promise.all([emitter.emit('paid', 1), hosts.pass(10)]);
  emitter.close();
  await hosts.pass(15_000, 50);
  expect(hasLeft).toBe(true);
  expect(listeners.map(host => host.ids())).toEqual(Array(3).fill([0, 1]));
});

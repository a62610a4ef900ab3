import { describe, expect, it, vi } from 'vitest';
import { numbers } from '../groups/servers.js';
import { startFleet } from './fleet.js';

const TEXT = 'x'.repeat(500);

/** Long enough for no member to count as a newcomer. */
async function startSettled(size: number) {
  const fleet = await startFleet(size, 2);
  await fleet.cluster.pass(45_000, 1_000);
  return fleet;
}

async function emit({ cluster }, { client }, count: number, patternOf = _n => 'order.paid') {
  for (const n of numbers(count)) client.emit(patternOf(n), { n, TEXT });
  await cluster.network.run(20);
}

async function close({ cluster }, { instance }) {
  instance.close();
  await cluster.until(() => instance.isClosed);
}

/** The bytes that a typical one of the receivers gets while the emitter closes. */
async function medianCostOfLeave(fleet, emitter, receivers) {
  const { cluster } = fleet;
  await cluster.pass(500);
  const before = receivers.map(({ node }) => node.metrics().bytesReceived);
  await close(fleet, emitter);
  await cluster.pass(1_000);
  const costs = receivers.map(({ node }, i) => node.metrics().bytesReceived - before[i]);
  return costs.toSorted((a, b) => a - b)[costs.length >> 1];
}

it('a leave costs the other members about the same, whatever the instance has emitted', async () => {
  const fleet = await startSettled(30);
  const { cluster, members } = fleet;
  members[0].node.channel('ahead', { sendAhead: true }).onBroadcast(() => undefined);
  const medianCostOf = async (count, patternOf?, sentAhead = 0) => {
    const emitter = members.pop();
    const channel = emitter.node.channel('ahead', { sendAhead: true });
    for (const _ of numbers(sentAhead)) void channel.broadcast(Buffer.from(TEXT));
    await emit(fleet, emitter, count, patternOf);
    return medianCostOfLeave(fleet, emitter, members);
  };
  const silent = await medianCostOf(0);
  const costs = [await medianCostOf(1), await medianCostOf(100), await medianCostOf(1_500, n => `order.${n}`)];
  costs.push(await medianCostOf(1, undefined, 100));
  // One notice, which gossip brings about five times for each lane. The last 100 events alone have 50 kB.
  expect(Math.max(...costs) - silent).toBeLessThan(5_000);
  expect(cluster.complaints).toEqual([]);
});

/** Starts a listener for `invoice.>`, and keeps the news of it from the emitter's audiences. */
async function joinUnnoticed(fleet, emitter) {
  const { audiences, farewell } = emitter.node['running'].messaging.events.sender;
  emitter.farewell = farewell;
  audiences.memberChanged = audiences.profileChanged = () => undefined;
  const newcomer = await fleet.start('invoice.>');
  await fleet.cluster.pass(1_000);
  return newcomer;
}

describe('a member that the closing emitter has not heard of', () => {
  it.each([
    [7, 100],
    [12, 1],
    [12, 100],
  ])('gets the last events, among %i members and with %i events', async (size, count) => {
    const fleet = await startSettled(size);
    const emitter = fleet.members.at(-1);
    const newcomer = await joinUnnoticed(fleet, emitter);
    await emit(fleet, emitter, count, () => 'invoice.due');
    expect(newcomer.got).toEqual([]);
    await close(fleet, emitter);
    await fleet.cluster.pass(8_000);
    expect(newcomer.got).toEqual(numbers(count));
    expect(fleet.cluster.missed).toEqual([]);
  });

  it('raises missed for the events that the farewell does not repeat, and gets the others', async () => {
    const fleet = await startSettled(12);
    const emitter = fleet.members.at(-1);
    const newcomer = await joinUnnoticed(fleet, emitter);
    await emit(fleet, emitter, 300, () => 'invoice.due');
    await close(fleet, emitter);
    await fleet.cluster.pass(8_000);
    expect(newcomer.got.at(-1)).toBe(299);
    expect(fleet.cluster.missed).toEqual(newcomer.instance.missed);
    expect(newcomer.instance.missed).toMatchObject([{ reason: 'lost' }]);
  });

  it('raises missed for the earlier events even if a referral arrives in the middle of the fetch', async () => {
    const fleet = await startSettled(12);
    const emitter = fleet.members.at(-1);
    const newcomer = await joinUnnoticed(fleet, emitter);
    const { farewells, receiver } = newcomer.node['running'].messaging.events;
    const referrals = vi.spyOn(farewells, 'receiveReferral');
    // A fetch brings all lanes, so it can overtake the referral of any lane but the first.
    vi.spyOn(receiver, 'receiveAside').mockImplementationOnce((...args) => {
      farewells.receiveReferral(...referrals.mock.calls[0]);
      receiver.receiveAside(...args);
    });
    await emit(fleet, emitter, 300, () => 'invoice.due');
    await close(fleet, emitter);
    await fleet.cluster.pass(8_000);
    expect(newcomer.got.at(-1)).toBe(299);
    expect(newcomer.instance.missed).toMatchObject([{ reason: 'lost' }]);
  });

  it.each([1, 20])(
    'gets the messages of a channel with sendAhead before the %i events that follow them',
    async count => {
      const fleet = await startSettled(12);
      const { cluster, members } = fleet;
      const emitter = members.at(-1);
      const newcomer = await joinUnnoticed(fleet, emitter);
      const [sending, listening] = [emitter, newcomer].map(({ node }) => node.channel('ahead', { sendAhead: true }));
      listening.onBroadcast(() => void newcomer.got.push('ahead'));
      // The events' lane is then the first in the farewell.
      await emit(fleet, emitter, 1);
      await cluster.pass(1_000);
      for (const _ of numbers(20)) void sending.broadcast(Buffer.from(TEXT));
      await emit(fleet, emitter, count, () => 'invoice.due');
      expect(newcomer.got).toEqual([]);
      await close(fleet, emitter);
      await cluster.pass(8_000);
      expect(newcomer.got).toEqual([...Array(20).fill('ahead'), ...numbers(count)]);
      expect(cluster.missed).toEqual([]);
    },
  );

  it.each([
    [1, 100, 0],
    [2, 0, 1],
  ])('with %i keepers dead, gets %i events and raises missed %i times', async (dead, events, missed) => {
    const fleet = await startSettled(12);
    const { cluster } = fleet;
    const emitter = fleet.members.at(-1);
    const newcomer = await joinUnnoticed(fleet, emitter);
    await emit(fleet, emitter, 100, () => 'invoice.due');
    newcomer.instance.stall();
    await close(fleet, emitter);
    const { keepers } = emitter.farewell;
    expect(keepers).toHaveLength(2);
    for (const id of keepers.slice(0, dead)) cluster.instances.find(({ node }) => node.id === id).crash();
    newcomer.instance.resume();
    await cluster.pass(10_000);
    expect([newcomer.got.length, newcomer.instance.missed.length]).toEqual([events, missed]);
  });
});

it('a newcomer that the emitter knows does not depend on the keepers', async () => {
  const fleet = await startSettled(12);
  const { cluster, members } = fleet;
  const emitter = members.at(-1);
  const newcomer = await fleet.start('order.>');
  await cluster.pass(2_000);
  await emit(fleet, emitter, 100);
  const bytes = await fleet.bytesTo([newcomer], async () => {
    await close(fleet, emitter);
    await cluster.pass(1_000);
  });
  expect(newcomer.got).toEqual(numbers(100));
  expect(bytes).toBeLessThan(10_000);
});

it('a crashed listener does not make a leave costly for the other members', async () => {
  const fleet = await startSettled(20);
  const { cluster, members } = fleet;
  const bystanders = members.slice(2, -2);
  const medianCostOf = async (emitter, count) => {
    await emit(fleet, emitter, count, n => `order.${n}`);
    return medianCostOfLeave(fleet, emitter, bystanders);
  };
  members[1].instance.crash();
  await cluster.pass(10_000);
  const silent = await medianCostOf(members.at(-1), 0);
  expect((await medianCostOf(members.at(-2), 1_500)) - silent).toBeLessThan(8_000);
  expect(members[0].got).toEqual(numbers(1_500));
  expect(cluster.missed).toEqual([]);
});

describe.each([
  ['stalled', ({ instance }) => instance.stall()],
  ['cut off', ({ node }, cluster) => cluster.isolate(node)],
])('a listener that is %s, and so reported down, while an emitter closes', (_, interrupt) => {
  async function returnAfter(ms: number, isNewcomer = false) {
    const fleet = await startSettled(12);
    const { cluster, members } = fleet;
    const emitter = members.at(-1);
    const listener = isNewcomer ? await fleet.start('order.>') : members[1];
    await cluster.pass(2_000);
    interrupt(listener, cluster);
    await cluster.until(() => emitter.node.members().every(({ id }) => id !== listener.node.id));
    await emit(fleet, emitter, 100);
    await close(fleet, emitter);
    await cluster.pass(ms);
    cluster.network.heal();
    listener.instance.resume();
    await cluster.pass(15_000);
    expect(cluster.missed).toEqual(listener.instance.missed);
    return listener;
  }

  it.each([
    [0, false],
    [15_000, false],
    [0, true],
  ])('gets the events if it returns after %i ms (newcomer: %s)', async (ms, isNewcomer) => {
    const { got, instance } = await returnAfter(ms, isNewcomer);
    expect([got, instance.missed]).toEqual([numbers(100), []]);
  });

  it('raises missed if it returns after the keepers have dropped the events', async () => {
    const { got, instance } = await returnAfter(40_000);
    expect(got).toEqual([]);
    expect(instance.missed.length).toBeGreaterThan(0);
  });
});

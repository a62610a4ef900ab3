import { describe, expect, it } from 'vitest';
import { STRATEGIES } from '../../../lib/engine/context/engine-options.js';
import { emitEvents } from '../../support/nodes/deployment.js';
import { faultsIn, inZone, sever, startZones, streamEvents, trafficInto, worstLatencyMs } from './zones.js';

describe.each(STRATEGIES)('with %s', strategy => {
  it('events for the own zone cost the others at most 5 % of their size', async () => {
    const deployment = await startZones([3, 7, 4], { strategy, isGossipOnly: true });
    const [origin] = inZone(deployment, 'a');
    // Each link hears once that the stream exists.
    await streamEvents(deployment, origin, { events: 1, intervalMs: 30_000, zones: ['a'] });
    const idle = await trafficInto(deployment, 'b', () => deployment.pass(12_000));
    const { bytes } = await trafficInto(deployment, 'b', async () => {
      await streamEvents(deployment, origin, { events: 200, zones: ['a'] });
      await streamEvents(deployment, origin, { events: 2, bytes: 20_000, intervalMs: 1_000, zones: ['a'] });
    });
    expect((bytes - idle.bytes) / 240_000).toBeLessThan(0.05);
    expect(Math.max(...deployment.running.map(({ node }) => node.metrics().broadcastsElsewhere))).toBe(0);
    expect(faultsIn(deployment)).toEqual([]);
  });
});

/** Of five events during a long outage, one is for the zone of the instance that is cut off. */
async function missedAfterOutage(options) {
  const deployment = await startZones([3, 3], options);
  const [[origin], [cut]] = [inZone(deployment, 'a'), inZone(deployment, 'b')];
  deployment.network.partition([cut.host]);
  for (const zone of 'aabaa') await streamEvents(deployment, origin, { events: 1, zones: [zone] });
  await deployment.pass(90_000);
  deployment.network.heal();
  await deployment.until(() => cut.missed.length > 0);
  return cut.missed;
}

describe.each([
  { strategy: 'nearest', isGossipOnly: false },
  { strategy: 'nearest', isGossipOnly: true },
  { strategy: 'hub-and-spoke', isGossipOnly: false },
])('with $strategy (gossip only: $isGossipOnly)', options => {
  it.each([
    ['another zone', 'b', 'a'],
    ['the origin’s zone', 'a', 'b'],
  ])('an instance of %s raises no missed after a long outage', async (_, cutZone, target) => {
    const deployment = await startZones([3, 3], options);
    const [origin] = inZone(deployment, 'a');
    // An unconfirmed direct event is repeated in notices, and the loss of those raises `missed`.
    await streamEvents(deployment, origin, { events: 1, intervalMs: options.isGossipOnly ? 50 : 4_000 });
    deployment.network.partition([inZone(deployment, cutZone)[1].host]);
    await streamEvents(deployment, origin, { events: 20, bytes: 5_000, zones: [target] });
    await deployment.pass(90_000);
    deployment.network.heal();
    expect(await deployment.until(() => deployment.isWhole)).toBe(true);
    await streamEvents(deployment, origin, { events: 1, intervalMs: 20_000 });
    expect(faultsIn(deployment)).toEqual([]);
  });

  it('an instance raises missed when one event of the outage was for its zone', async () => {
    expect(await missedAfterOutage(options)).toMatchObject([{ reason: 'lost' }]);
  });

  it.each([100, 500])('a third zone relays an event every %i ms while it is the only path', async intervalMs => {
    const deployment = await startZones([2, 2, 2], options);
    sever(deployment, inZone(deployment, 'a'), inZone(deployment, 'b'));
    const [origin] = inZone(deployment, 'a');
    const stream = (ms: number) =>
      streamEvents(deployment, origin, { events: ms / intervalMs, intervalMs, zones: ['b'] });
    await streamEvents(deployment, origin, { events: 1, bytes: 40_000, zones: ['b'] });
    await stream(15_000);
    expect(faultsIn(deployment)).toEqual([]);
    expect(worstLatencyMs(deployment)).toBeLessThan(5_000);
    deployment.events = [];
    await stream(30_000);
    expect(worstLatencyMs(deployment)).toBeLessThan(20);
  });

  // The dedupe window of a quiet origin holds 1,024 sequences.
  it.each([900, 1_200])('a third zone relays an event after it has received %i later ones', async events => {
    const deployment = await startZones([2, 2, 2], options);
    sever(deployment, inZone(deployment, 'a'), inZone(deployment, 'b'));
    const [origin] = inZone(deployment, 'a');
    await streamEvents(deployment, origin, { events: 1, intervalMs: 5_000 });
    emitEvents(deployment, origin, 1, 3_000, ['b']);
    emitEvents(deployment, origin, events, 40, ['c']);
    await deployment.pass(8_000);
    expect(faultsIn(deployment)).toEqual([]);
  });

  it('a third zone stops relaying soon after a short cut', async () => {
    const deployment = await startZones([3, 3, 3], options);
    const stream = (events: number) => streamEvents(deployment, inZone(deployment, 'a')[0], { events, zones: ['b'] });
    sever(deployment, inZone(deployment, 'a'), inZone(deployment, 'b'));
    await stream(50);
    deployment.network.heal();
    await stream(160);
    const { bytes } = await trafficInto(deployment, 'c', () => stream(100));
    expect(bytes / 100_000).toBeLessThan(0.2);
    expect(faultsIn(deployment)).toEqual([]);
  });

  it('a closing job leaves its events with a third zone when it cannot reach theirs', async () => {
    const deployment = await startZones([1, 2, 2], options);
    const [[job], addressed] = [inZone(deployment, 'a'), inZone(deployment, 'b')];
    sever(deployment, [job], addressed);
    for (const instance of addressed) instance.stall();
    emitEvents(deployment, job, 3, 1_000, ['b']);
    job.close();
    await deployment.until(() => job.isClosed);
    for (const instance of addressed) instance.resume();
    await deployment.pass(10_000);
    expect(addressed.map(({ handled }) => handled.length)).toEqual([3, 3]);
  });

  it('the only instance of a zone sends its events for that zone nowhere, and closes without a warning', async () => {
    const deployment = await startZones([1, 3], options);
    const [origin] = inZone(deployment, 'a');
    const { bytes } = await trafficInto(deployment, 'b', async () => {
      await streamEvents(deployment, origin, { events: 10, bytes: 20_000, zones: ['a'] });
      origin.close();
      await deployment.pass(400);
    });
    expect(bytes).toBeLessThan(20_000);
    expect([origin.isClosed, origin.warnings]).toEqual([true, []]);
  });

  it('a burst for one zone is not slowed by a narrow link to another', async () => {
    const deployment = await startZones([2, 2], { ...options, remoteMs: 40 });
    deployment.rates.set('a', 250);
    const [origin] = inZone(deployment, 'a');
    await streamEvents(deployment, origin, { events: 100, intervalMs: 10 });
    for (let i = 0; i < 20; i++) {
      emitEvents(deployment, origin, 500, 1_000, ['a']);
      await deployment.pass(100);
    }
    await streamEvents(deployment, origin, { events: 1, intervalMs: 200 });
    expect(deployment.events.length).toBe(10_101);
    expect(faultsIn(deployment)).toEqual([]);
    expect(origin.warnings).toEqual([]);
  });

  it('a job in a zone of its own delivers its events before it closes', async () => {
    const deployment = await startZones([2, 8], options);
    const job = await deployment.start({ zone: 'jobs', peers: [`${inZone(deployment, 'b')[0].host}:6969`] });
    emitEvents(deployment, job, 3, 1_000, ['a']);
    job.close();
    await deployment.pass(5_000);
    expect(inZone(deployment, 'a').map(({ handled }) => handled.length)).toEqual([3, 3]);
    expect(faultsIn(deployment)).toEqual([]);
  });
});

it.each(['nearest', 'hub-and-spoke'])(
  'with %s, markers keep other zones’ events out of the missed count',
  async strategy => {
    expect(await missedAfterOutage({ strategy, isGossipOnly: true })).toMatchObject([{ reason: 'lost', count: 1 }]);
  },
);

it.each([
  ['one feed each', [3, 3, 3], 1],
  ['more zones than hubs', [1, 1, 1, 1, 1, 1, 1, 1], 3],
])('restricted events are not delayed in a cluster with %s', async (_, sizes, subscriptions) => {
  const deployment = await startZones(sizes, {
    strategy: 'hub-and-spoke',
    subscriptions,
    isGossipOnly: true,
  });
  for (const origin of deployment.running) await streamEvents(deployment, origin, { events: 1, zones: ['b'] });
  expect(faultsIn(deployment)).toEqual([]);
  expect(worstLatencyMs(deployment)).toBeLessThan(50);
});

it('the first event for a zone does not wait when it overtakes the marker of the one before', async () => {
  const deployment = await startZones([3, 6, 12, 3], { strategy: 'nearest', isGossipOnly: true });
  for (const origin of inZone(deployment, 'c')) {
    for (const zone of 'ab') await streamEvents(deployment, origin, { events: 1, zones: [zone] });
  }
  await deployment.pass(1_000);
  expect(worstLatencyMs(deployment)).toBeLessThan(20);
});

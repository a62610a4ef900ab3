import { describe, expect, it } from 'vitest';
import {
  faultsIn,
  inZone,
  sever,
  startZones,
  streamEvents,
  trafficInto,
  worstLatencyMs,
} from '../../../simulation/zones/zones.js';

/** A busy stream of 1 kB events from zone a, whose origin is not its hub. */
async function startStream(options = {}) {
  const deployment = await startZones([5, 4], options);
  for (const origin of inZone(deployment, 'a')) {
    const stream = (events: number, intervalMs = 50) => streamEvents(deployment, origin, { events, intervalMs });
    const { hub } = await trafficInto(deployment, 'b', () => stream(20));
    if (hub !== origin) return { deployment, origin, hub, stream };
  }
  throw new Error('Every origin is its own hub.');
}

it('sends a large event into another zone once', async () => {
  const { deployment, origin } = await startStream({ remoteMs: 40 });
  const { bytes } = await trafficInto(deployment, 'b', () =>
    streamEvents(deployment, origin, { events: 1, bytes: 1_000_000, intervalMs: 3_000 }),
  );
  expect(bytes / 1_000_000).toBeLessThan(1.1);
  expect(faultsIn(deployment)).toEqual([]);
});

describe.each([1, 40])('with %i ms between the zones', remoteMs => {
  const FAULTS = {
    'is killed': ({ hub }) => hub.crash(),
    leaves: ({ hub }) => hub.close(),
    'is frozen': ({ hub }) => hub.stall(),
    'cannot reach the other zone': ({ deployment, hub }) => sever(deployment, [hub], inZone(deployment, 'b')),
    'has a slow link': ({ deployment, hub }) => deployment.rates.set(hub.host, 5),
  };

  it.each(Object.keys(FAULTS))('another path takes over a busy stream when the hub %s', async fault => {
    const setup = await startStream({ remoteMs });
    const { deployment, hub, stream } = setup;
    FAULTS[fault](setup);
    await stream(160);
    await deployment.pass(1_500);
    hub.crash();
    expect(faultsIn(deployment)).toEqual([]);
    expect(worstLatencyMs(deployment)).toBeLessThan(fault === 'has a slow link' ? 2_000 : 700);
  });

  it.each(['is killed', 'cannot reach the other zone'])('a single event arrives when the hub %s', async fault => {
    const setup = await startStream({ remoteMs });
    await setup.deployment.pass(15_000);
    FAULTS[fault](setup);
    await setup.stream(1, 1_000);
    expect(faultsIn(setup.deployment)).toEqual([]);
    expect(worstLatencyMs(setup.deployment)).toBeLessThan(600);
  });
});

it('keeps a stream on the other path for as long as the hub is cut off', async () => {
  const { deployment, hub, stream } = await startStream({ remoteMs: 20 });
  sever(deployment, [hub], inZone(deployment, 'b'));
  await stream(380, 100);
  deployment.events = [];
  await stream(100, 100);
  expect(worstLatencyMs(deployment)).toBeLessThan(50);
});

it('raises missed for an event that a standby bridge announced just before the zone was cut off', async () => {
  const { deployment, hub, stream } = await startStream();
  await deployment.pass(15_000);
  const cut = inZone(deployment, 'b');
  sever(deployment, [hub], cut);
  await stream(1, 100);
  deployment.network.partition(cut.map(({ host }) => host));
  await deployment.pass(45_000);
  deployment.network.heal();
  await deployment.pass(30_000);
  expect(cut.map(({ missed }) => missed.map(({ reason }) => reason))).toEqual(cut.map(() => ['lost']));
});

it('returns to one copy after the hub has recovered', async () => {
  const { deployment, hub, stream } = await startStream();
  hub.stall();
  await stream(20);
  hub.resume();
  await stream(320, 100);
  const { bytes } = await trafficInto(deployment, 'b', () => stream(100, 20));
  expect(bytes / 100_000).toBeLessThan(1.2);
  expect(faultsIn(deployment)).toEqual([]);
});

it('adds few copies when the link between the zones is full', async () => {
  const { deployment, origin } = await startStream({ remoteMs: 40 });
  deployment.rates.set('a', 250);
  const { bytes } = await trafficInto(deployment, 'b', async () => {
    await streamEvents(deployment, origin, { events: 2_000, intervalMs: 3 });
    await deployment.pass(8_000);
  });
  expect(faultsIn(deployment)).toEqual([]);
  expect(bytes / 2_000_000).toBeLessThan(1.5);
});

it('reaches a zone through a third one when no direct path is left', async () => {
  const deployment = await startZones([4, 3, 3]);
  sever(deployment, inZone(deployment, 'a'), inZone(deployment, 'b'));
  await streamEvents(deployment, inZone(deployment, 'a')[0], { events: 100 });
  await deployment.pass(5_000);
  expect(faultsIn(deployment)).toEqual([]);
});

it('loses nothing while every instance is replaced', async () => {
  const { deployment, origin, stream } = await startStream({ remoteMs: 40 });
  for (const old of deployment.running.filter(instance => instance !== origin)) {
    await deployment.start({ zone: old.node.zone });
    await stream(20);
    old.close();
    await stream(10);
  }
  await deployment.pass(2_000);
  expect(faultsIn(deployment)).toEqual([]);
});

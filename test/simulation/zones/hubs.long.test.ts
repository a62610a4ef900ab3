import { describe, expect, it } from 'vitest';
import { ZonedDeployment } from './zoned-deployment.js';

/** A busy stream of 1 kB events from zone a, whose origin is not its hub. */
async function startStream(options = {}) {
  const deployment = await ZonedDeployment.start([5, 4], options);
  for (const origin of deployment.inZone('a')) {
    const stream = (events: number, intervalMs = 50) => deployment.stream(origin, { events, intervalMs });
    const { hub } = await deployment.trafficInto('b', () => stream(20));
    if (hub !== origin) return { deployment, origin, hub, stream };
  }
  throw new Error('Every origin is its own hub.');
}

it('sends a large event into another zone once', async () => {
  const { deployment, origin } = await startStream({ remoteMs: 40 });
  const { bytes } = await deployment.trafficInto('b', () =>
    deployment.stream(origin, { events: 1, bytes: 1_000_000, intervalMs: 3_000 }),
  );
  expect(bytes / 1_000_000).toBeLessThan(1.1);
  expect(deployment.faults).toEqual([]);
});

describe.each([1, 40])('with %i ms between the zones', remoteMs => {
  const FAULTS = {
    'is killed': ({ hub }) => hub.crash(),
    leaves: ({ hub }) => hub.close(),
    'is frozen': ({ hub }) => hub.stall(),
    'cannot reach the other zone': ({ deployment, hub }) => deployment.sever([hub], deployment.inZone('b')),
    'has a slow link': ({ deployment, hub }) => deployment.rates.set(hub.host, 5),
  };

  it.each(Object.keys(FAULTS))('another path takes over a busy stream when the hub %s', async fault => {
    const setup = await startStream({ remoteMs });
    const { deployment, hub, stream } = setup;
    FAULTS[fault](setup);
    await stream(160);
    await deployment.pass(1_500);
    hub.crash();
    expect(deployment.faults).toEqual([]);
    expect(deployment.worstLatencyMs).toBeLessThan(fault === 'has a slow link' ? 2_000 : 700);
  });

  it.each(['is killed', 'cannot reach the other zone'])('a single event arrives when the hub %s', async fault => {
    const setup = await startStream({ remoteMs });
    await setup.deployment.pass(15_000);
    FAULTS[fault](setup);
    await setup.stream(1, 1_000);
    expect(setup.deployment.faults).toEqual([]);
    expect(setup.deployment.worstLatencyMs).toBeLessThan(600);
  });
});

it('keeps a stream on the other path for as long as the hub is cut off', async () => {
  const { deployment, hub, stream } = await startStream({ remoteMs: 20 });
  deployment.sever([hub], deployment.inZone('b'));
  await stream(380, 100);
  deployment.events = [];
  await stream(100, 100);
  expect(deployment.worstLatencyMs).toBeLessThan(50);
});

it('raises missed for an event that a standby bridge announced just before the zone was cut off', async () => {
  const { deployment, hub, stream } = await startStream();
  await deployment.pass(15_000);
  const cut = deployment.inZone('b');
  deployment.sever([hub], cut);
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
  const { bytes } = await deployment.trafficInto('b', () => stream(100, 20));
  expect(bytes / 100_000).toBeLessThan(1.2);
  expect(deployment.faults).toEqual([]);
});

it('adds few copies when the link between the zones is full', async () => {
  const { deployment, origin } = await startStream({ remoteMs: 40 });
  deployment.rates.set('a', 250);
  const { bytes } = await deployment.trafficInto('b', async () => {
    await deployment.stream(origin, { events: 2_000, intervalMs: 3 });
    await deployment.pass(8_000);
  });
  expect(deployment.faults).toEqual([]);
  expect(bytes / 2_000_000).toBeLessThan(1.5);
});

it('reaches a zone through a third one when no direct path is left', async () => {
  const deployment = await ZonedDeployment.start([4, 3, 3]);
  deployment.sever(deployment.inZone('a'), deployment.inZone('b'));
  await deployment.stream(deployment.inZone('a')[0], { events: 100 });
  await deployment.pass(5_000);
  expect(deployment.faults).toEqual([]);
});

it('loses nothing while every instance is replaced', async () => {
  const { deployment, origin, stream } = await startStream({ remoteMs: 40 });
  for (const old of deployment.running.filter(instance => instance !== origin)) {
    await deployment.add({ zone: old.node.zone });
    await stream(20);
    old.close();
    await stream(10);
  }
  await deployment.pass(2_000);
  expect(deployment.faults).toEqual([]);
});

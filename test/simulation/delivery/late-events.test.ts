import { describe, expect, it } from 'vitest';
import { createDeployment, emitEvents, startInstances, unhandledIn } from '../../support/nodes/deployment.js';
import { Oracle } from './oracle.js';
import { SlowLinks } from './slow-links.js';

/** The emitter has a link of 1 Mbit/s. */
async function start(size: number, options) {
  const links = new SlowLinks(1, 125_000);
  const deployment = createDeployment(1, {}, options, links);
  const oracle = new Oracle(deployment);
  const [emitter, ...listeners] = await startInstances(deployment, size);
  await deployment.pass(3_000);
  links.limit(deployment, emitter);
  async function drain() {
    const hasAll = ({ handled }) => handled.length === deployment.nextNumber;
    await deployment.until(() => listeners.every(hasAll));
    expect(oracle.violations()).toEqual([]);
    expect(unhandledIn(deployment)).toEqual([]);
  }
  return { deployment, emitter, listener: listeners[0], drain, load: load => links.load(deployment, emitter, load) };
}

it('listeners that share a slow link raise missed in time, although their streams hardly move', async () => {
  const links = new SlowLinks(1, 30_000);
  const deployment = createDeployment(1, {}, { patterns: ['p1'] }, links);
  const oracle = new Oracle(deployment);
  const bystander = await deployment.start({ patterns: ['p2'] });
  const [, emitter] = await startInstances(deployment, 11);
  await deployment.pass(3_000);
  links.limit(deployment, emitter);
  emitEvents(deployment, emitter, 100, 1_000, undefined, 'p1');
  await deployment.pass(18_000);
  expect(unhandledIn(deployment).length).toBeGreaterThan(0);
  expect(oracle.violations()).toEqual([]);
  expect(bystander.missed).toEqual([]);
});

it('listeners raise missed in time although all their links lack the gossiped event too', async () => {
  const links = new SlowLinks(1, 5_000);
  const deployment = createDeployment(1, {}, { subscriptions: 2 }, links);
  const oracle = new Oracle(deployment);
  const [emitter] = await startInstances(deployment, 18);
  await deployment.pass(3_000);
  links.limit(deployment, emitter);
  emitEvents(deployment, emitter, 1, 100_000);
  await deployment.pass(16_000);
  expect(unhandledIn(deployment)).toHaveLength(17);
  expect(oracle.violations()).toEqual([]);
});

it.each([100_000, 170_000])('a listener that keeps up at %i bytes/s raises no missed beside a slow one', async rate => {
  const links = new SlowLinks(1, 25_000);
  const deployment = createDeployment(1, {}, {}, links);
  const oracle = new Oracle(deployment);
  const [emitter, healthy, slow] = await startInstances(deployment, 3);
  await deployment.pass(3_000);
  links.limit(deployment, healthy, rate);
  links.limit(deployment, slow);
  for (let burst = 0; burst < 8; burst++) {
    emitEvents(deployment, emitter, 75, 4_000);
    await deployment.pass(4_000);
  }
  expect(healthy.handled).toHaveLength(600);
  expect(healthy.missed).toEqual([]);
  expect(slow.missed).not.toEqual([]);
  expect(oracle.violations()).toEqual([]);
});

async function startSlowListener(bytesPerSecond: number) {
  const links = new SlowLinks(1, bytesPerSecond);
  const deployment = createDeployment(1, {}, {}, links);
  const oracle = new Oracle(deployment);
  const [emitter, slow, other] = await startInstances(deployment, 3);
  await deployment.pass(3_000);
  links.limit(deployment, slow);
  async function violationsAfter(ms: number) {
    await deployment.pass(ms);
    expect(slow.handled.length).toBeLessThan(deployment.nextNumber);
    return oracle.violations();
  }
  return { deployment, emitter, slow, other, violationsAfter, load: load => links.load(deployment, emitter, load) };
}

describe('a listener behind a slow link', () => {
  it('raises missed in time if its emitter freezes just before the warning', async () => {
    const { deployment, emitter, slow, load, violationsAfter } = await startSlowListener(62_500);
    emitEvents(deployment, emitter, 250, 4_000);
    await load({ ratio: 0.5, ms: 8_700 });
    emitter.stall();
    expect(await violationsAfter(12_000)).toEqual([]);
    expect(slow.handled.length).toBeLessThan(250);
  });

  it.each([3_900, 8_000, 8_900])('raises missed in time if its emitter crashes %i ms after a burst', async ms => {
    const { deployment, emitter, violationsAfter } = await startSlowListener(15_000);
    emitEvents(deployment, emitter, 50, 4_000);
    await deployment.pass(ms);
    emitter.crash();
    expect(await violationsAfter(14_000)).toEqual([]);
  });

  it('raises missed in time if its emitter crashes with a growing backlog', async () => {
    const { emitter, load, violationsAfter } = await startSlowListener(15_000);
    await load({ ratio: 3, ms: 10_900, bytes: 1_000 });
    emitter.crash();
    expect(await violationsAfter(14_000)).toEqual([]);
  });

  it.each([14_000, 17_900, 18_900, 28_900])(
    'raises missed in time if its emitter crashes between two warnings, at %i ms',
    async ms => {
      const { emitter, load, violationsAfter } = await startSlowListener(3_000);
      await load({ ratio: 5, ms, bytes: 1_000 });
      emitter.crash();
      expect(await violationsAfter(16_000)).toEqual([]);
    },
  );

  it('raises missed only once for a burst, although its emitter is silent afterwards', async () => {
    const { deployment, emitter, slow } = await startSlowListener(15_000);
    emitEvents(deployment, emitter, 45, 4_000);
    await deployment.pass(30_000);
    expect(unhandledIn(deployment)).toEqual([]);
    expect(slow.missed).toHaveLength(1);
  });

  it('raises missed in time while a repair by another listener still arrives', async () => {
    const { emitter, load, violationsAfter } = await startSlowListener(3_000);
    await load({ ratio: 0.1, ms: 1_000, bytes: 100 });
    await load({ ratio: 10, ms: 1_400, bytes: 500 });
    emitter.crash();
    expect(await violationsAfter(16_000)).toEqual([]);
  });

  it('raises missed in time although the summary of a crashed emitter waits in a full stream', async () => {
    const { deployment, emitter, slow, other, violationsAfter } = await startSlowListener(2_000);
    deployment.network.block(emitter.endpoint, slow.endpoint);
    emitEvents(deployment, emitter);
    await deployment.pass(15);
    emitter.crash();
    await deployment.pass(4_500);
    emitEvents(deployment, other, 20, 4_000);
    expect(await violationsAfter(12_000)).toEqual([]);
  });

  it.each([
    { backlogMs: 1_000, freezeMs: 6_000 },
    { backlogMs: 4_500, freezeMs: 1_500 },
  ])('raises no missed if its emitter resumes in time: %o', async ({ backlogMs, freezeMs }) => {
    const { deployment, emitter, slow } = await startSlowListener(62_500);
    emitEvents(deployment, emitter, Math.round(backlogMs / 70), 4_000);
    await deployment.pass(backlogMs);
    expect(unhandledIn(deployment).length).toBeGreaterThan(0);
    emitter.stall();
    await deployment.pass(freezeMs);
    emitter.resume();
    await deployment.pass(15_000);
    expect(unhandledIn(deployment)).toEqual([]);
    expect(slow.missed).toEqual([]);
  });
});

describe('an emitter that closes with a backlog', () => {
  it('warns a listener that gets its farewell too slowly', async () => {
    const { deployment, emitter, slow, violationsAfter } = await startSlowListener(15_000);
    deployment.cut(emitter, slow);
    emitEvents(deployment, emitter, 150, 1_000);
    emitter.close();
    expect(await violationsAfter(11_000)).toEqual([]);
    expect(slow.missed).not.toEqual([]);
  });

  it.each([1_000, 4_000])('warns its listeners before events of %i bytes fill its own link again', async bytes => {
    const links = new SlowLinks(1, 30_000);
    const deployment = createDeployment(1, {}, {}, links);
    const [emitter, ...listeners] = await startInstances(deployment, 3);
    await deployment.pass(3_000);
    links.limit(deployment, emitter);
    emitEvents(deployment, emitter, 480_000 / bytes, bytes);
    emitter.close();
    await deployment.pass(15_000);
    expect(listeners.map(({ missed }) => missed[0]?.reason)).toEqual(['delayed', 'delayed']);
  });

  it('causes no missed if its farewell arrives in time', async () => {
    const { deployment, emitter, slow } = await startSlowListener(30_000);
    deployment.network.block(emitter.endpoint, slow.endpoint);
    deployment.running.forEach(other => deployment.network.block(slow.endpoint, other.endpoint));
    emitEvents(deployment, emitter, 3, 500);
    emitter.close();
    await deployment.pass(3_000);
    deployment.network.heal();
    await deployment.pass(30_000);
    expect(unhandledIn(deployment)).toEqual([]);
    expect(slow.missed).toEqual([]);
  });
});

describe.each([
  ['direct', {}],
  ['gossiped', { isGossipOnly: true }],
])('%s events behind a slow link', (_, options) => {
  it.each([4_000, 100_000])('raise missed within 15 s while events of %i bytes still arrive', async bytes => {
    const { listener, load, drain } = await start(2, options);
    await load({ ratio: 3, ms: 14_000, bytes });
    await drain();
    expect(new Set(listener.missed.map(({ reason }) => reason))).toEqual(new Set(['delayed']));

    listener.missed.length = 0;
    await load({ ratio: 0.3, ms: 10_000, bytes });
    expect(listener.missed).toEqual([]);
  });

  it.each([
    { seconds: 5, reports: 0 },
    { seconds: 25, reports: 1 },
  ])('raise missed $reports times for a burst that takes $seconds s', async ({ seconds, reports }) => {
    const { deployment, emitter, listener, drain } = await start(2, options);
    emitEvents(deployment, emitter, 25 * seconds, 4_000);
    await drain();
    expect(listener.missed).toHaveLength(reports);
  });

  it('raise no missed for a split that follows congestion, although their emitter hears its own side', async () => {
    // A small side takes long to declare the other side down.
    const { deployment, emitter, listener, load, drain } = await start(3, { ...options, detectionTimeMs: 30_000 });
    await load({ ratio: 1.5, ms: 2_000 });
    await drain();
    expect(listener.missed).toEqual([]);
    deployment.network.partition([listener.host]);
    emitEvents(deployment, emitter, 5, 4_000);
    await deployment.pass(11_000);
    deployment.network.heal();
    await drain();
    expect(listener.missed).toEqual([]);
  });

  it('raise no missed for the time in which their emitter is cut off', async () => {
    const { deployment, emitter, listener, drain } = await start(2, options);
    deployment.network.partition([emitter.host]);
    emitEvents(deployment, emitter, 60, 4_000);
    await deployment.pass(9_000);
    deployment.network.heal();
    await drain();
    expect(listener.missed).toEqual([]);
  });
});

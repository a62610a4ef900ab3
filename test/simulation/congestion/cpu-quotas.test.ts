import { describe, expect, it } from 'vitest';
import { alwaysGossip } from '../../support/nodes/gossip-only.js';
import { startQuotaFleet } from '../../support/nodes/quota-fleet.js';

it('replicas with a little more CPU than they need deliver within a second', async () => {
  const { run, shareWithin } = await startQuotaFleet();
  const { events } = await run(30, 1.2);
  await run(1);
  expect(shareWithin(events, 1_000)).toBeGreaterThan(0.95);
});

it.each([
  { short: 8, bystanders: 0 },
  { short: 4, bystanders: 0 },
  { short: 8, bystanders: 6 },
  { short: 8, bystanders: 0, setUp: alwaysGossip },
])('replicas with half the CPU that they need send less, and recover at once: %o', async ({ short, ...options }) => {
  const { cluster, run, shareWithin, downs } = await startQuotaFleet(options);
  const before = await run(5);
  const during = await run(40, 0.4, short);
  await run(5);
  const after = await run(5);
  await run(1);
  expect(during.datagrams).toBeLessThan(before.datagrams);
  expect([shareWithin(during.events, Infinity), shareWithin(after.events, 1_000), cluster.isWhole]).toEqual([
    1,
    1,
    true,
  ]);
  expect(downs).toEqual([]);
  expect(cluster.instances[0].warnings).toContainEqual(expect.stringContaining('short of CPU'));
});

it('the peers of a replica that has recovered find a relay at once', async () => {
  const { cluster, run, emit } = await startQuotaFleet();
  await run(20, 0.4, 1);
  await run(0);
  await cluster.pass(25_000);
  for (const each of cluster.instances.slice(1, 4)) cluster.cut(each, cluster.instances[0]);
  const events = [1, 2, 3].map(emit);
  await cluster.pass(3_000);
  expect(events.map(({ delays }) => delays.has(0))).toEqual([true, true, true]);
});

describe.each([
  { quotaMs: 1.2, short: 8 },
  { quotaMs: 0.7, short: 1 },
  { quotaMs: 0.4, short: 8 },
])('while the shortage lasts: %j', ({ quotaMs, short }) => {
  it.each([
    { emitter: 1, listener: 0, crashes: false },
    { emitter: 0, listener: 1, crashes: false },
    { emitter: 1, listener: 0, crashes: true },
    { emitter: 0, listener: 1, crashes: true },
  ])('a listener behind a cut path gets its event or raises missed: %j', async ({ emitter, listener, crashes }) => {
    const { cluster, run, emit, missed } = await startQuotaFleet();
    const { instances, nodes, network } = cluster;
    await run(15, quotaMs, short);
    cluster.cut(instances[emitter], instances[listener]);
    const event = emit(emitter);
    // Beside healthy senders, a listener falls half a minute behind with its input, and a repair waits there twice.
    const withinS = short === 1 && listener === 0 ? 60 : 15;
    const isAware = () =>
      event.delays.has(listener) ||
      missed[listener].some(({ origin, at }) => at > event.at && origin?.id === nodes[emitter].id);
    while (!isAware() && network.now() < event.at + 1_000 * withinS) {
      await run(0.01, quotaMs, short);
      if (crashes && event.delays.size > 0) instances[emitter].crash();
    }
    expect(isAware()).toBe(true);
  });
});

it('a shortage of six seconds raises no missed', async () => {
  const { run, missed } = await startQuotaFleet();
  await run(6, 0.2, 4);
  await run(10);
  expect(missed.flat()).toEqual([]);
});

it('the gauge cpuPressure rises in a shortage, and falls afterwards', async () => {
  const { cluster, run } = await startQuotaFleet({ replicas: 4 });
  const levels = () => cluster.nodes.map(node => node.metrics().cpuPressure);
  expect(levels()).toEqual([0, 0, 0, 0]);
  await run(20, 0.15, 2);
  expect(levels()).toEqual([3, 3, 0, 0]);
  await run(40);
  expect(levels()).toEqual([0, 0, 0, 0]);
});

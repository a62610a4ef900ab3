import { describe, expect, it } from 'vitest';
import { STRATEGIES } from '../../../lib/engine/context/engine-options.js';
import { ZonedDeployment } from './zoned-deployment.js';

describe('hub-and-spoke', () => {
  it('sends each event into another zone once, and spreads the origins over the hubs', async () => {
    const deployment = await ZonedDeployment.start([8, 3, 1]);
    const hubs = new Set();
    for (const origin of deployment.inZone('a')) {
      const { hub, bytes } = await deployment.trafficInto('b', () =>
        deployment.stream(origin, { events: 50, intervalMs: 20 }),
      );
      expect(bytes / 50_000).toBeGreaterThan(1);
      expect(bytes / 50_000).toBeLessThan(1.2);
      hubs.add(hub);
    }
    expect(hubs.size).toBe(3);
    expect(deployment.faults).toEqual([]);
    const sent = deployment.running.map(({ node }) => node.metrics());
    const sum = (name: string) => sent.reduce((total, metrics) => total + metrics[name], 0);
    expect(sum('bytesSentAcrossZones')).toBeGreaterThan(2 * 400_000);
    expect(sum('bytesSentAcrossZones')).toBeLessThan(3 * 400_000);
    expect(sum('bytesSentWithinZone')).toBeGreaterThan(9 * 400_000);
    expect((sum('bytesSentAcrossZones') + sum('bytesSentWithinZone')) / sum('bytesSent')).toBeCloseTo(1, 1);
  });

  it('does not make an observer a hub', async () => {
    const deployment = await ZonedDeployment.start([3, 2]);
    const observers = [
      await deployment.add({ zone: 'a', observer: true }),
      await deployment.add({ zone: 'b', observer: true }),
    ];
    await deployment.pass(5_000);
    const members = deployment.running.filter(instance => !observers.includes(instance));
    for (const origin of members) await deployment.stream(origin, { events: 1, intervalMs: 5 });
    expect(members.map(({ handled }) => handled.length)).toEqual([4, 4, 4, 4, 4]);
  });
});

it.each(STRATEGIES)('with %s, events for different zones keep their order and reach no third zone', async strategy => {
  const deployment = await ZonedDeployment.start([3, 3, 4], { strategy });
  const [origin] = deployment.inZone('a');
  for (let i = 0; i < 60; i++) {
    await deployment.stream(origin, {
      events: 1,
      bytes: [40, 3_000][i % 2],
      zones: [['a'], ['b'], undefined][i % 3],
    });
  }
  await deployment.pass(500);
  const others = [...deployment.inZone('b'), ...deployment.inZone('c')];
  expect(others.map(({ node }) => node.metrics().broadcastsElsewhere)).toEqual(Array(7).fill(0));
  expect(deployment.faults).toEqual([]);
  expect(deployment.worstLatencyMs).toBeLessThan(150);
});

import { describe, expect, it } from 'vitest';
import { STRATEGIES } from '../../../lib/engine/context/engine-options.js';
import { faultsIn, inZone, startZones, streamEvents, trafficInto, worstLatencyMs } from './zones.js';

describe('hub-and-spoke', () => {
  it('sends each event into another zone once, and spreads the origins over the hubs', async () => {
    const deployment = await startZones([8, 3, 1]);
    const hubs = new Set();
    for (const origin of inZone(deployment, 'a')) {
      const { hub, bytes } = await trafficInto(deployment, 'b', () =>
        streamEvents(deployment, origin, { events: 50, intervalMs: 20 }),
      );
      expect(bytes / 50_000).toBeGreaterThan(1);
      expect(bytes / 50_000).toBeLessThan(1.2);
      hubs.add(hub);
    }
    expect(hubs.size).toBe(3);
    expect(faultsIn(deployment)).toEqual([]);
    const sent = deployment.running.map(({ node }) => node.metrics());
    const sum = (name: string) => sent.reduce((total, metrics) => total + metrics[name], 0);
    expect(sum('bytesSentAcrossZones')).toBeGreaterThan(2 * 400_000);
    expect(sum('bytesSentAcrossZones')).toBeLessThan(3 * 400_000);
    expect(sum('bytesSentWithinZone')).toBeGreaterThan(9 * 400_000);
    expect((sum('bytesSentAcrossZones') + sum('bytesSentWithinZone')) / sum('bytesSent')).toBeCloseTo(1, 1);
  });

  it('does not make an observer a hub', async () => {
    const deployment = await startZones([3, 2]);
    const observers = [
      await deployment.start({ zone: 'a', observer: true }),
      await deployment.start({ zone: 'b', observer: true }),
    ];
    await deployment.pass(5_000);
    const members = deployment.running.filter(instance => !observers.includes(instance));
    for (const origin of members) await streamEvents(deployment, origin, { events: 1, intervalMs: 5 });
    expect(members.map(({ handled }) => handled.length)).toEqual([4, 4, 4, 4, 4]);
  });
});

it.each(STRATEGIES)('with %s, events for different zones keep their order and reach no third zone', async strategy => {
  const deployment = await startZones([3, 3, 4], { strategy });
  const [origin] = inZone(deployment, 'a');
  for (let i = 0; i < 60; i++) {
    await streamEvents(deployment, origin, {
      events: 1,
      bytes: [40, 3_000][i % 2],
      zones: [['a'], ['b'], undefined][i % 3],
    });
  }
  await deployment.pass(500);
  const others = [...inZone(deployment, 'b'), ...inZone(deployment, 'c')];
  expect(others.map(({ node }) => node.metrics().broadcastsElsewhere)).toEqual(Array(7).fill(0));
  expect(faultsIn(deployment)).toEqual([]);
  expect(worstLatencyMs(deployment)).toBeLessThan(150);
});

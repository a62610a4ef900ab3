import { expect, it } from 'vitest';
import { copiesPerZone, SimulatedSite } from './simulated-site.js';

export function testCrossings(sizes: number[]) {
  it(`hub-and-spoke sends an event into each other zone about once, with zones of ${sizes}`, async () => {
    const layout = { sizes, strategy: 'hub-and-spoke', remoteMs: 1, seed: 1 };
    const { quiet, busy, burst } = await copiesPerZone(await SimulatedSite.start(layout), layout);
    expect(quiet).toBeLessThanOrEqual(3);
    expect(busy).toBeLessThanOrEqual(1.5);
    expect(burst).toBeLessThanOrEqual(1.5);
  });
}

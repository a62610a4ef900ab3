import { expect, it } from 'vitest';
import { copiesPerZone, SimulatedSite } from '../../programs/bench/zones/simulated-site.js';
import { eachCase } from '../../support/release-cases.js';

eachCase([[[4, 2]], [[2, 1, 1, 1, 1]]], [[[9, 4, 2]]])(
  'hub-and-spoke sends an event into each other zone about once, with zones of %j',
  async sizes => {
    const layout = { sizes, strategy: 'hub-and-spoke', remoteMs: 1, seed: 1 };
    const { quiet, busy, burst } = await copiesPerZone(await SimulatedSite.start(layout), layout);
    expect(quiet).toBeLessThanOrEqual(3);
    expect(busy).toBeLessThanOrEqual(1.5);
    expect(burst).toBeLessThanOrEqual(1.5);
  },
);

async function p99Of(strategy) {
  const site = await SimulatedSite.start({ sizes: [7, 5, 3], strategy, remoteMs: 80, seed: 1 });
  return (await site.latency()).p99;
}

it('hub-and-spoke is as fast as nearest between regions', async () => {
  expect((await p99Of('hub-and-spoke')) / (await p99Of('nearest'))).toBeLessThanOrEqual(1.15);
});

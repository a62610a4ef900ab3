import { expect, it } from 'vitest';
import { SimulatedSite } from './simulated-site.js';
import { testCrossings } from './crossings-suite.js';

testCrossings([4, 2]);
testCrossings([2, 1, 1, 1, 1]);

async function p99Of(strategy) {
  const site = await SimulatedSite.start({ sizes: [7, 5, 3], strategy, remoteMs: 80, seed: 1 });
  return (await site.latency()).p99;
}

it('hub-and-spoke is as fast as nearest between regions', async () => {
  expect((await p99Of('hub-and-spoke')) / (await p99Of('nearest'))).toBeLessThanOrEqual(1.15);
});

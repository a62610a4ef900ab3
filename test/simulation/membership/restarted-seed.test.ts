import { describe, expect, it } from 'vitest';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { REJOIN_MS, SEED, testRestartedSeed } from './restarted-seed-suite.js';

testRestartedSeed({
  returning: [2, 3, 12],
  crashedWatcher: [3, 20],
  crashedWatchers: [6, 20],
  instant: [2, 3, 8],
  absent: [3, 30],
  lossy: [12],
});

describe.each(['leave', 'kill'])('after %s(), a restarted seed', how => {
  it('rejoins within a second on one machine, with default options', async () => {
    const cluster = new NodeCluster();
    const start = () => cluster.start({ bind: undefined, keys: undefined, peers: undefined });
    let seed = await start();
    for (let i = 0; i < 3; i++) await start();
    for (const awayMs of [0, 700, 3_000, 8_000]) {
      await cluster.pass(12_000, 500);
      if (how === 'leave') await cluster.outcome(seed.node.close());
      else Object.assign(seed, { endpoint: { address: '127.0.0.1', port: 6969 } }).crash();
      await cluster.pass(awayMs, 100);
      seed = await start();
      expect(seed.node.address.port).toBe(6969);
      expect(await cluster.until(() => seed.node.isReady, REJOIN_MS)).toBe(true);
    }
  });
});

it('a list of five seeds is not watched', () => {
  const cluster = new VirtualCluster({ checkEvery: 0 });
  const sentWith = (count: number) => {
    const seeds = Array.from({ length: count }, (_, i) => ({ address: `10.6.${count}.${i + 1}`, port: 6969 }));
    const nodes = [cluster.add({ endpoint: seeds[0], seeds }), cluster.add({ seeds })];
    cluster.advance(30_000);
    const before = cluster.network.counts.sent;
    cluster.advance(30_000);
    for (const node of nodes) node.kill();
    return (cluster.network.counts.sent - before) / 30;
  };
  expect(sentWith(4)).toBeGreaterThan(20);
  expect(sentWith(5)).toBeLessThan(8);
});

it('nodes that have never joined do not watch their seed', () => {
  const cluster = new VirtualCluster({ checkEvery: 0 });
  for (let i = 0; i < 10; i++) cluster.add({ seeds: [SEED] });
  cluster.advance(60_000);
  expect(cluster.network.counts.sent / 10 / 60).toBeLessThan(0.5);
});

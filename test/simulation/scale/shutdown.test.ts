import { expect, it } from 'vitest';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { numbers } from '../groups/servers.js';
import { testClosingTogether } from './shutdown-suite.js';

testClosingTogether([[30, 1_000, 2]]);

it('a node that leaves at any moment of a handshake is never reported as down', async () => {
  const outcomes = new Set();
  for (const afterMs of numbers(20).map(step => 25 * step)) {
    const cluster = new NodeCluster(1, { conditions: { latencyMs: 50 } });
    const [seed] = await cluster.add(1);
    const events = [];
    const newcomer = cluster.create();
    for (const type of ['up', 'left', 'down']) newcomer.on(type, () => events.push(type));
    void newcomer.start();
    await cluster.pass(afterMs);
    await cluster.outcome(seed.close());
    await cluster.pass(15_000, 500);
    outcomes.add(events.join());
  }
  expect([...outcomes]).toEqual(['', 'up,left']);
});

import { expect, it } from 'vitest';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { eachCase } from '../../support/release-cases.js';
import { numbers, startServer } from '../groups/servers.js';

const SERVICES = 6;

eachCase(
  [[30, 1_000, 2]],
  [
    [30, 70_000, 2],
    [90, 1_000, 1],
    [90, 70_000, 2],
  ],
)(
  '%i instances close together within a second, %i ms after their last group events, seed %i',
  async (size, idleMs, seed) => {
    const cluster = new NodeCluster(seed, { conditions: { latencyMs: 1, jitterMs: 0.5 } });
    const servers = [];
    for (const i of numbers(size))
      servers.push(
        await startServer(cluster, [[`job.${i % SERVICES}`, `group-${i % SERVICES}`, () => {}]], {
          service: `service-${i % SERVICES}`,
        }),
      );
    await cluster.converge();
    for (const [i, { client }] of servers.entries())
      for (const _ of numbers(3)) client.emit(`job.${(i + 1) % SERVICES}`, 1);
    await cluster.pass(idleMs, 500);
    const times = [];
    const stop = async ({ stop: close }, i) => {
      await cluster.sleep((i * 37) % 400);
      const start = cluster.network.now();
      await close();
      times.push(cluster.network.now() - start);
    };
    await cluster.outcome(Promise.all(servers.map(stop)));
    expect(times).toHaveLength(size);
    expect(times.filter(ms => ms > 1_000)).toEqual([]);
    expect(cluster.warnings).toEqual([]);
  },
);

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

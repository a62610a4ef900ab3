import { expect, it } from 'vitest';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { numbers, startServer } from '../groups/servers.js';

const SERVICES = 6;

export function testClosingTogether(cases: [size: number, idleMs: number, seed: number][]) {
  it.each(cases)(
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
}

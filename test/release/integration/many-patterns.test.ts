import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { GwyhClientProxy, GwyhInspector, GwyhServer } from '../../../lib/index.js';
import { registerGwyhMetrics } from '../../../lib/metrics/prometheus.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc');

it('100,000 distinct patterns leave memory, series and the status bounded', async () => {
  const cluster = new NodeCluster();
  const { network } = cluster;
  const [caller, replica] = await cluster.add(2);
  const server = new GwyhServer(replica, { requests: true, wildcards: true });
  server.addHandler('changed.*', async () => {}, true);
  server.addHandler('find.*', async () => 1);
  await new Promise(resolve => server.listen(resolve));
  const client = new GwyhClientProxy(caller, { requests: true });
  const registry = new Registry();
  registerGwyhMetrics({ node: caller }, { registry });
  let next = 0;
  const measureAfter = async patterns => {
    while (next < patterns) {
      for (const end = next + 1_000; next < end; next++) {
        client.emit(`changed.${next}`, 1);
        client.send(`find.${next}`, 1).subscribe();
      }
      await network.run(200);
    }
    // Empties the retransmission caches.
    await network.run(60_000);
    collectGarbage();
    return { heap: process.memoryUsage().heapUsed, series: (await registry.metrics()).match(/^gwyh_/gm).length };
  };
  const [few, many] = [await measureAfter(10_000), await measureAfter(100_000)];
  expect(many.series).toBe(few.series);
  expect(many.series).toBeLessThan(10_000);
  expect(many.heap - few.heap).toBeLessThan(2 * 2 ** 20);
  const { statistics } = await cluster.outcome(new GwyhInspector(replica).status(caller.id));
  expect(statistics.patterns.reduce((sum, { count }) => sum + count, 0)).toBe(200_000);
  expect(replica.statistics().patterns.map(({ count }) => count)).toEqual([100_000, 100_000]);
});

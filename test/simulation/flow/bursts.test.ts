import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { createAppCluster, on, startApp } from '../delivery/applications.js';
import { createComputingCluster, upTo } from '../../support/nodes/computing-cluster.js';

it("a burst for the sender's own service waits with the sender while its handlers are short of memory", async () => {
  const cluster = createAppCluster();
  const handled = [];
  const report = on('report.due', {}, ({ id }) => cluster.sleep(20).then(() => handled.push(id)));
  const reports = await startApp(cluster, 'reports', [report], { concurrency: 2, maxHandlerBacklogBytes: '4MiB' });
  await cluster.pass(3_000);
  const rows = 'x'.repeat(20_000);
  for (const id of upTo(400)) reports.client.forService('reports').emit('report.due', { id, rows });
  await cluster.pass(10_000);
  expect([handled, reports.undelivered]).toEqual([upTo(400), []]);
});

it.each([3, 5, 7])('a listener whose handler computes for %i ms takes a burst of large events in at once', async ms => {
  const { cluster, start } = createComputingCluster({ hasRealTurns: true });
  const options = { maxDatagramBytes: 8_952 };
  const worker = await start('worker', ({ onEvent }) => onEvent('changed', ms), options);
  const api = await start('api', undefined, options);
  const [cache, writer] = [worker, api].map(({ node }) => new GwyhCache(node));
  await cluster.pass(7_000, 50);
  await cache.wrap('price', () => 'old');
  const text = 'x'.repeat(8_000);
  for (const id of upTo(1_000)) void api.emit('changed', { id, text });
  await cluster.pass(1_500);
  void writer.invalidate('price');
  await cluster.pass(300);
  expect(cache.has('price')).toBe(false);

  api.crash();
  await cluster.pass(1_000 * ms + 1_000, 50);
  expect(worker.started.length).toBe(1_000);
});

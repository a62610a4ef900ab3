import { expect, it } from 'vitest';
import { createAppCluster, on, startApp } from '../delivery/applications.js';

/** Emits ten events for each handler, none of which ends. Returns how many each has started. */
async function countStarts(extrasList, options) {
  const cluster = createAppCluster();
  const starts = extrasList.map(() => 0);
  const hang = i => new Promise(() => starts[i]++);
  const controllers = extrasList.map((extras, i) => on(`job.${i}`, extras, () => hang(i)));
  await startApp(cluster, 'jobs', controllers, options);
  const { client } = await startApp(cluster, 'shop');
  await cluster.pass(3_000);
  for (let n = 0; n < 10; n++) for (const i of extrasList.keys()) client.emit(`job.${i}`, n);
  await cluster.pass(500);
  return starts;
}

it.each([false, 'jobs'])("a handler's concurrency replaces the module's, with the queue %j", async queue => {
  const starts = await countStarts([{ concurrency: 1 }, {}, { concurrency: 6 }], { queue, concurrency: 3 });
  expect(starts).toEqual([1, 3, 6]);
});

it.each([0, 1.5, 'many'])('the invalid concurrency %j fails the start', async concurrency => {
  await expect(countStarts([{ concurrency }], {})).rejects.toThrow('"job.0" cannot use its "concurrency"');
});

// A replica that stops cleanly needs none of the events that are still on their way to it.
import { expect, it } from 'vitest';
import { createAppCluster, on, outcomeOf, settle, startApp } from './applications.js';

const IDS = [...Array(20).keys()];
const TEXT = 'x'.repeat(50_000);

/** Emits a megabyte to a service, and stops its first replica at once. The handlers of the others take so many ms. */
async function stopDuringBurst(otherHandlersMs, clientOptions = {}) {
  const cluster = createAppCluster(1, { latencyMs: 5 });
  const shop = await startApp(cluster, 'shop');
  const replicas = [];
  for (const ms of [0, ...otherHandlersMs]) {
    const ids = [];
    const handler = on('invoice', {}, async ({ id }) => {
      if (ms > 0) await cluster.sleep(ms);
      ids.push(id);
    });
    replicas.push(Object.assign(await startApp(cluster, 'billing', [handler]), { ids }));
  }
  await cluster.pass(3_000);
  const billing = shop.client.forService('billing', clientOptions);
  const emits = IDS.map(id => outcomeOf(billing.emit('invoice', { id, TEXT })));
  await settle(cluster, replicas[0].app.close());
  await cluster.pass(35_000, 250);
  return { shop, replicas, outcomes: await Promise.all(emits) };
}

it.each([
  ['has run', 0, {}],
  ['is still running', 8_000, {}],
  ['confirms', 0, { confirm: true }],
])('a clean stop dead-letters no event that another replica %s', async (_, handlerMs, clientOptions) => {
  const { shop, replicas, outcomes } = await stopDuringBurst([handlerMs], clientOptions);
  expect(replicas[0].ids.length).toBeLessThan(IDS.length);
  expect([replicas[1].ids, shop.undelivered, shop.warnings]).toEqual([IDS, [], []]);
  expect(outcomes).toEqual(IDS.map(() => 'done'));
});

it('a clean stop of the only replica dead-letters each event that it has not run', async () => {
  const { shop, replicas } = await stopDuringBurst([]);
  const lost = shop.undelivered.map(({ data }) => data.id);
  expect(lost.length).toBeGreaterThan(0);
  expect([...replicas[0].ids, ...lost].toSorted((a, b) => a - b)).toEqual(IDS);
});

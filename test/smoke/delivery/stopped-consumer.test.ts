import { expect, it } from 'vitest';
import { createAppCluster, on, startApp } from '../../simulation/delivery/applications.js';

const expectedGroups = { billing: { service: 'billing', patterns: ['order.created'], waitMs: 3_600_000 } };

it.each([
  [
    'is given up, and the warning names the remedy',
    {},
    [],
    [expect.stringMatching(/waits 30 s .*"timeoutMs".*"expectedGroups"/)],
  ],
  ['runs with that remedy', { expectedGroups }, [7], []],
])('an event for a service that starts after 40 s %s', async (_, options, ids, warnings) => {
  const cluster = createAppCluster();
  const shop = await startApp(cluster, 'shop', [], options);
  await startApp(cluster, 'shop');
  await cluster.pass(2_000);
  shop.client.forService('billing').emit('order.created', 7);
  await cluster.pass(40_000);
  const handled = [];
  await startApp(cluster, 'billing', [on('order.created', { queue: 'billing' }, id => handled.push(id))]);
  await cluster.pass(3_000);
  expect([handled, shop.warnings]).toEqual([ids, warnings]);
});

import 'reflect-metadata';
import { firstValueFrom } from 'rxjs';
import { expect, it } from 'vitest';
import { createComputingCluster, upTo } from '../../support/nodes/computing-cluster.js';
import { importExamples } from './import-examples.js';

const { PagesController } = await importExamples('docs/guides/requests.md');

const RENDER_MS = 50;
const PATIENCE_MS = 2_000;

it.each([
  { route: "the guide's", find: client => new PagesController(client).find('1'), min: 0.9, max: 1.1 },
  { route: 'default', find: client => client.send('page.render', '1'), min: 0, max: 0 },
])('the $route route answers its share of the capacity at twice that load', async ({ find, min, max }) => {
  const { cluster, start } = createComputingCluster();
  await start('pages', ({ onRequest }) => onRequest('page.render', RENDER_MS));
  const { client } = await start('gateway');
  await cluster.pass(3_000, 50);

  /** Returns the answers that came before their users left, as a share of the capacity. */
  async function offer(ms) {
    let answered = 0;
    for (const _ of upTo((2 * ms) / RENDER_MS)) {
      const leavesAt = cluster.network.now() + PATIENCE_MS;
      firstValueFrom(find(client)).then(() => cluster.network.now() <= leavesAt && answered++, String);
      await cluster.pass(RENDER_MS / 2);
    }
    return (answered * RENDER_MS) / ms;
  }
  await offer(6_000);
  const share = await offer(10_000);
  expect(share).toBeGreaterThanOrEqual(min);
  expect(share).toBeLessThanOrEqual(max);
});

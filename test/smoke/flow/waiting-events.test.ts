import { expect, it } from 'vitest';
import { createComputingCluster, upTo } from '../../support/nodes/computing-cluster.js';

async function startPair(setUp) {
  const { cluster, start } = createComputingCluster();
  const worker = await start('worker', setUp);
  const api = await start('api');
  await cluster.pass(3_000, 50);
  return { cluster, worker, api };
}

it("jobs that wait for the event loop count as their handler's backlog", async () => {
  const { cluster, worker, api } = await startPair(({ onEvent }) => onEvent('work', 20, { queue: 'workers' }));
  for (const id of upTo(40)) void api.emit('work', id);
  await cluster.pass(250);
  const { backlog } = worker.node.statistics().patterns.find(({ pattern }) => pattern === 'work');
  expect(backlog).toBeGreaterThan(0);
});

it('handlers that hang at the default limit let further events start, also while new ones keep coming', async () => {
  const limit = 10_000;
  let started = 0;
  const hang = () => new Promise(() => started++);
  const { cluster, api } = await startPair(({ server }) => server.addHandler('work', hang, true));
  for (const id of upTo(limit)) void api.emit('work', id);
  await cluster.pass(500, 50);
  expect(started).toBe(limit);
  for (let step = 0; step < 20; step++) {
    for (const id of upTo(2)) void api.emit('work', id);
    await cluster.pass(100, 50);
  }
  expect(started).toBeGreaterThan(limit);
});

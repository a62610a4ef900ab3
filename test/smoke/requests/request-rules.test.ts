import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { RequestAttempts } from '../../../lib/runtime/requests/attempts.js';
import { RequestClient } from '../../../lib/runtime/requests/request-client.js';
import { createComputingCluster, upTo } from '../../support/nodes/computing-cluster.js';
import { bytes, text } from '../../support/nodes/node-cluster.js';
import { startLab } from '../../support/nodes/request-lab.js';

it.each([
  { slowMs: 5, min: 0.45, max: 0.55 },
  { slowMs: 100, min: 0.001, max: 0.1 },
])('beside a replica of 1 ms, one of $slowMs ms gets $min to $max of the requests', async ({ slowMs, min, max }) => {
  const { servers, closedLoop } = await startLab(2);
  servers[0].handlerMs = () => 1;
  servers[1].handlerMs = () => slowMs;
  const share = closedLoop(1, 200).at(-1);
  expect(share).toBeGreaterThan(min);
  expect(share).toBeLessThan(max);
});

it('a request that was given up while it waited for room does not make a slow handler count as stuck', async () => {
  const { cluster, network, servers, send } = await startLab([{ maxSendQueueBytes: '4MiB' }]);
  const [{ node, logs }] = servers;
  const runs = [];
  function exportFile({ payload }) {
    runs.push(text(payload));
    return text(payload) === 'slow' ? cluster.sleep(4_000).then(() => payload) : new Uint8Array(800_000);
  }
  node.serve('export', exportFile, { concurrency: 1 });
  await cluster.pass(1_000);
  const ask = (kind, timeoutMs) => send({ timeoutMs }, { name: 'export', payload: bytes(kind) });

  // Three replies fill the caller's share of the send queue, so the fourth request takes the slot but does not start.
  for (const _ of upTo(3)) ask('large', 10_000);
  ask('unstarted', 10);
  network.advance(3_000);
  ask('slow', 100);
  network.advance(200);
  const last = ask('last', 10_000);
  await cluster.until(() => last.end !== undefined);
  expect(runs).toEqual(['large', 'large', 'large', 'slow', 'last']);
  expect(logs.filter(line => line.includes('GWYH_HANDLER_STUCK'))).toEqual([]);
});

function countCalls(prototype, method: string) {
  const spy = vi.spyOn(prototype, method);
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.length;
}

// These costs show only as CPU time, which a test cannot bound. So the tests count the steps.
describe('a caller does not walk its open requests', () => {
  it('for each late reply, but four times a second', async () => {
    const walks = countCalls(RequestClient.prototype, 'listUnsent');
    const { cluster, start } = createComputingCluster();
    const build = id => cluster.sleep(600 + 10 * id).then(() => id);
    await start('reports', ({ server }) => server.addHandler('build', build));
    const api = await start('api');
    await cluster.converge();
    expect(await cluster.outcome(Promise.all(upTo(100).map(id => api.send('build', id))))).toEqual(upTo(100));
    expect(walks()).toBe(4);
  });

  it('for each report of a full window, but once to take back those that it has not sent', async () => {
    const tries = countCalls(RequestAttempts.prototype, 'withdraw');
    const { cluster, start } = createComputingCluster();
    for (const _ of upTo(2))
      await start('documents', ({ server, computeFor }) =>
        server.addHandler('save', async ({ id }) => computeFor(15)(id)),
      );
    const api = await start('api');
    await cluster.converge();
    const body = 'x'.repeat(5_000);
    expect(await cluster.outcome(Promise.all(upTo(300).map(id => api.send('save', { id, body }))))).toEqual(upTo(300));
    expect(tries()).toBeGreaterThan(0);
    expect(tries()).toBeLessThan(2 * 300);
  });
});

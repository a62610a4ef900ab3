import { syncBuiltinESMExports } from 'node:module';
import threads from 'node:worker_threads';
import { expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { udpNetwork } from '../../../lib/runtime/network/udp-network.js';
import { LoopbackCluster } from '../../support/nodes/loopback-cluster.js';
import { MemoryLogger } from '../../unit/nest/memory-logger.js';

function setMainThread(isMainThread) {
  Object.assign(threads, { isMainThread });
  syncBuiltinESMExports();
}

/** Each row says how the clocks advance while the event loop does not run. */
it.each([
  ['a worker thread that a pool has stopped warns once', false, { now: 30_000 }, 1],
  ['a worker thread that computes draws no warning', false, { now: 30_000, cpuTime: 3_000 }, 0],
  ['a worker thread of a paused process draws no warning', false, { now: 30_000, idleTime: 30_000 }, 0],
  ['a worker thread that was stopped briefly draws no warning', false, { now: 2_000 }, 0],
  ['a blocked main thread draws no warning', true, { now: 30_000 }, 0],
])('%s', async (_, isMainThread, advances, count) => {
  const cluster = new LoopbackCluster([false]);
  const logger = new MemoryLogger();
  await cluster.add({ logger: new MemoryLogger(), closeTimeoutMs: 0 });
  onTestFinished(() => cluster.close());
  onTestFinished(() => setMainThread(true));
  setMainThread(isMainThread);
  const cache = new GwyhCache(await cluster.add({ logger, closeTimeoutMs: 0 }));
  await cluster.ready();

  for (const [clock, ms] of Object.entries(advances))
    vi.spyOn(udpNetwork, clock).mockReturnValue(udpNetwork[clock]() + ms);
  // A pool stops the thread again as soon as the task has ended, so no timer runs.
  await cache.invalidate('price');
  await cache.invalidate('stock');
  vi.restoreAllMocks();
  expect(logger.of('warn').filter(line => line.includes('GWYH_EVENT_LOOP_STOPPED'))).toHaveLength(count);
});

import { describe, expect, it } from 'vitest';
import { upTo } from '../../support/nodes/computing-cluster.js';
import { startService } from './busy-service.js';

const convert = ({ server, computeFor }) => server.addHandler('convert', ({ id }) => computeFor(20)(id));
const documentOf = id => ({ id, text: 'x'.repeat(20_000) });

describe('large requests that a replica cannot start soon', () => {
  it('stay with their caller, and survive a crash', async () => {
    const { cluster, worker, api } = await startService(convert, { replicas: 2 });
    // The simulated link alone would hold larger ones back.
    const replies = Promise.all(upTo(1_000).map(id => api.send('convert', { id, text: 'x'.repeat(4_000) })));
    await cluster.pass(5_000, 50);
    worker.crash();
    const failed = (await cluster.outcome(replies)).filter(reply => typeof reply !== 'number');
    // A window holds 65 of them.
    expect(failed.length).toBeLessThan(90);
  });

  it('go to a sole replica, which answers them when it stops', async () => {
    const { cluster, api, stop } = await startService(convert);
    const replies = Promise.all(upTo(300).map(id => api.send('convert', { id, text: 'x'.repeat(3_000) })));
    await cluster.pass(2_500, 50);
    await stop();
    expect(await cluster.outcome(replies)).toEqual(upTo(300));
  });

  it('keep their throughput, and do not hold up another pattern', async () => {
    const { cluster, api } = await startService(each => [convert(each), each.onRequest('ping', 0)], { replicas: 2 });
    const startedAt = cluster.network.now();
    const replies = Promise.all(upTo(600).map(id => api.send('convert', documentOf(id))));
    await cluster.pass(2_000, 50);
    expect(await cluster.outcome(api.send('ping', 'ping', { timeoutMs: 1_000 }))).toBe('ping');
    expect(await cluster.outcome(replies)).toEqual(upTo(600));
    expect(cluster.network.now() - startedAt).toBeLessThan(1.1 * 300 * 20);
  });
});

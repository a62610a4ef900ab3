import 'reflect-metadata';
import { lastValueFrom } from 'rxjs';
import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { startQuotaFleet } from '../../support/nodes/quota-fleet.js';

/** Replicas in which each call invalidates a key that all have cached, emits a job and makes a request. */
async function startShop(options) {
  const fleet = await startQuotaFleet(options);
  const { network, instances } = fleet.cluster;
  const calls = [];
  const caches = [];
  const clients = [];
  for (const { node, logger } of instances.slice(0, options.replicas)) {
    const server = new GwyhServer(node, { logger, requests: true });
    server.addHandler('job', async id => void calls[id].jobsMs.push(network.now() - calls[id].at), true, {
      queue: 'shop',
    });
    server.addHandler('echo', async id => id, false);
    await new Promise(resolve => server.listen(resolve));
    caches.push(new GwyhCache(node, { ttlMs: Infinity, maxEntries: 10_000 }));
    clients.push(new GwyhClientProxy(node, { logger, requests: true }));
  }

  async function call(host) {
    const record = { at: network.now(), jobsMs: [], replyMs: Infinity, isOldAfterASecond: false };
    const id = calls.push(record) - 1;
    await Promise.all(caches.map(cache => cache.wrap(`row:${id}`, () => 'old')));
    network.schedule(record.at + 1_000, () => (record.isOldAfterASecond = caches.some(each => each.has(`row:${id}`))));
    void caches[host].invalidate(`row:${id}`);
    clients[host].emit('job', id);
    // A request may time out during the shortage.
    const reply = await lastValueFrom(clients[host].send('echo', id)).catch(() => undefined);
    if (reply === id) record.replyMs = network.now() - record.at;
  }

  /** Returns the calls of that time. */
  async function run(seconds, quotaMs?) {
    const first = calls.length;
    await fleet.run(seconds, quotaMs, options.replicas, call);
    return calls.slice(first);
  }

  await fleet.run(3, 100);
  await run(5, 100);
  return { cluster: fleet.cluster, caches, calls, run };
}

const isSlow = ({ jobsMs, replyMs, isOldAfterASecond }) =>
  isOldAfterASecond || replyMs > 1_000 || !(jobsMs[0] <= 1_000);

export function testShortages(fleets) {
  it.each(fleets)('invalidations, jobs and requests are quick 20 s after a shortage of CPU: %j', async options => {
    const { cluster, caches, calls, run } = await startShop(options);
    const flushes = () => caches.map(cache => cache.stats().flushes);
    const during = await run(60, 0.8);
    await run(20);
    const flushesBefore = flushes();
    const after = await run(20);
    await run(2);

    expect(during.filter(isSlow).length).toBeGreaterThan(0);
    expect(after.filter(isSlow)).toEqual([]);
    expect(flushes()).toEqual(flushesBefore);
    await cluster.pass(1_000);
    expect(caches.flatMap(cache => calls.filter((_, id) => cache.has(`row:${id}`)))).toEqual([]);
    expect(calls.filter(({ jobsMs }) => jobsMs.length !== 1)).toEqual([]);
  });
}

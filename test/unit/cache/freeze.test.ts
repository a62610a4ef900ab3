import { afterEach, describe, expect, it, vi } from 'vitest';
import { GwyhCache, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { createCache } from 'cache-manager';
import { startCaches, startLoad } from '../../support/nodes/cache-cluster.js';

afterEach(() => vi.restoreAllMocks());

describe.each([
  ['GwyhCache', node => new GwyhCache(node)],
  ['GwyhKeyvStore', node => createCache({ stores: [new GwyhKeyvStore(node)] })],
])('%s', (_name, create) => {
  async function start() {
    const { caches, deployment, instances, network } = await startCaches(2, create, { service: 'shop' });
    const usage = { user: 0, system: 0 };
    vi.spyOn(process, 'cpuUsage').mockImplementation(() => ({ ...usage }));
    await deployment.pass(1_000);
    await caches[0].wrap('k', () => 'old');
    async function stall(ms, cpuMs = 0) {
      instances[0].stall();
      await deployment.pass(ms);
      usage.user += cpuMs * 1_000;
    }
    return { cache: caches[0], instance: instances[0], deployment, network, stall };
  }

  it.each([
    ['flushes after a freeze of 2 s', 2_000, 0, 'new'],
    ['keeps its entries after a pause of 1 s', 1_000, 0, 'old'],
    ['keeps its entries after 4 s of computing', 4_000, 4_000, 'old'],
    ['flushes after 5 s of computing', 5_000, 5_000, 'new'],
  ])('%s, before any timer has run', async (_title, ms, cpuMs, expected) => {
    const { cache, stall } = await start();
    await stall(ms, cpuMs);
    expect(await cache.wrap('k', () => 'new')).toBe(expected);
  });

  it('flushes once, also if the timers run first', async () => {
    const { cache, instance, deployment, stall } = await start();
    await stall(3_000);
    instance.resume();
    expect(await cache.wrap('k', () => 'new')).toBe('new');
    await deployment.pass(10_000);
    expect(await cache.wrap('k', () => 'newer')).toBe('new');
  });

  it('does not keep a load that began before the freeze', async () => {
    const { cache, stall } = await start();
    const finish = await startLoad(cache, 'slow');
    await stall(3_000);
    await finish('old');
    expect(await cache.wrap('slow', () => 'new')).toBe('new');
  });

  it('flushes after a suspend, which stops the monotonic clock', async () => {
    const { cache, network } = await start();
    vi.spyOn(network, 'wallClock').mockReturnValue(network.wallClock() + 60_000);
    expect(await cache.wrap('k', () => 'new')).toBe('new');
  });
});

import { expect, it, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { ClusterMonitor } from '../../../lib/dashboard/cluster-monitor.js';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

it('shows its own node under the address that others use, not under 0.0.0.0', async () => {
  const network = new VirtualNetwork();
  const logger = { log() {}, warn() {}, error() {} };
  const shared = { network, logger, keys: `hex:${'ab'.repeat(32)}`, peers: '10.0.0.1' };
  const [own, other] = ['10.0.0.1', '10.0.0.2'].map(bind => new GwyhNode({ ...shared, bind }));
  vi.spyOn(own, 'toJSON').mockReturnValue({ ...own.toJSON(), address: '0.0.0.0:6969' });
  for (const node of [own, other]) await node.start();
  await network.run(3_000);
  const monitor = new ClusterMonitor(own, () => ({}));
  monitor.snapshot();
  await network.run(500);
  expect(monitor.snapshot().members.map(({ name }) => name)).toEqual(['10.0.0.1', '10.0.0.2']);
});

it('the charts of a cache outlast a deploy, which causes neither a problem nor a jump', async () => {
  const network = new VirtualNetwork();
  const logger = { log() {}, warn() {}, error() {} };
  const start = async (host, service) => {
    const node = new GwyhNode({
      network,
      logger,
      keys: `hex:${'ab'.repeat(32)}`,
      peers: '10.0.0.1',
      bind: `10.0.0.${host}`,
      service,
    });
    await node.start();
    return node;
  };
  const monitor = new ClusterMonitor(await start(1, 'gateway'), () => ({}));
  const problems = [];
  // The second generation has the same addresses, and counts from zero.
  for (const reads of [4, 2]) {
    const nodes = await Promise.all([2, 3, 4].map(host => start(host, 'catalog')));
    const caches = nodes.map(node => new GwyhCache(node));
    for (let second = 0; second < 16; second++) {
      for (const cache of caches) for (let i = 0; i < reads; i++) await cache.wrap(`price:${second}`, () => 1);
      void caches[0].invalidate('other');
      await network.run(500);
      problems.push(...monitor.snapshot('hidden').services.flatMap(service => service.problems));
      await network.run(500);
    }
    const [hidden, shown] = ['hidden', 'shown'].map(internal => monitor.snapshot(internal));
    const [{ figures, history, replicas }] = hidden.caches;
    expect(replicas.map(({ state }) => state)).toEqual(['current', 'current', 'current']);
    expect(figures).toMatchObject({
      hitRatio: expect.closeTo(1 - 1 / reads),
      loadsPerSecond: expect.closeTo(3, 1),
      invalidationsPerSecond: expect.closeTo(1, 1),
    });
    expect(history[0].hitRatio).toBeCloseTo(0.75);
    expect(history.filter(({ loadsPerSecond }) => loadsPerSecond < 0 || loadsPerSecond > 3.5)).toEqual([]);
    expect([hidden, shown].map(({ services }) => services[0].history.at(-3).perSecond)).toEqual([
      0,
      expect.closeTo(2, 0),
    ]);
    const closed = Promise.all(nodes.map(node => node.close()));
    await network.run(3_000);
    await closed;
  }
  expect(problems).toEqual([]);
});

import { describe, expect, it } from 'vitest';
import { GwyhCache, GwyhKeyvStore, GwyhUnconfirmedError } from '../../../lib/cache/index.js';
import { GWYH_VISITOR, GwyhClosedError } from '../../../lib/runtime/index.js';
import { internalsOf } from '../../../lib/runtime/node-internals.js';
import { readThrough } from '../../support/nodes/cache-cluster.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const MINUTE = 60_000;
const HOSTS = ['10.9.0.1', '10.9.0.2'];
const WRONG_KEYS = [`hex:${'b1234567'.repeat(8)}`];

const isPartitioned = ({ node }) => internalsOf(node).connectivity?.isPartitioned ?? false;
const isStale = ({ cache }) => cache.has('a') || cache.has('b');
const confirm = ({ cache }) => cache.invalidate('a', { confirm: true });
const lossWarnings = ({ warnings }) => warnings.filter(line => line.startsWith('Lost contact'));
const seedWarnings = ({ warnings }) => warnings.filter(line => line.includes('not answered once'));

async function setUp(size, loss = 0) {
  const cluster = new NodeCluster(1, { conditions: { loss }, defaults: () => ({ service: 'shop' }) });
  const start = async (options = {}) => {
    const instance = await cluster.start({ peers: cluster.running.slice(0, 2).map(({ host }) => host), ...options });
    // Old entries must survive a long partition, to show what its end does to them.
    return Object.assign(instance, { cache: new GwyhCache(instance.node, { crashTtlMs: Infinity }) });
  };
  /** Lets time pass, and returns the values that the instances had meanwhile. */
  const observe = async (instances, ms) => {
    const seen = new Set();
    await cluster.until(() => void instances.forEach(each => seen.add(isPartitioned(each))), ms);
    return [...seen];
  };
  const cutOff = async (...instances) => {
    cluster.isolate(...instances.map(({ node }) => node));
    await cluster.pass(15_000);
  };
  const all = [];
  for (let i = 0; i < size; i++) all.push(await start());
  if (size > 0) await cluster.pass(10_000);
  return { cluster, network: cluster.network, all, start, observe, cutOff };
}

describe('a partition', () => {
  it.each([
    [1, 2],
    [1, 6],
    [2, 6],
    [3, 6],
    [1, 16],
  ])('of %i from %i instances is noticed on both sides, and logged where half are lost', async (apart, size) => {
    const { all, observe, cutOff } = await setUp(size, 0.02);
    expect(await observe(all, 1_000)).toEqual([false]);
    await cutOff(...all.slice(0, apart));
    expect(await observe(all, 100_000)).toEqual([true]);
    expect(all.map(each => lossWarnings(each).length)).toEqual(
      all.map((_, i) => Number(i < apart || 2 * apart === size)),
    );
    expect(lossWarnings(all[0])[0]).toContain(`of ${size - 1} members: "shop" on "10.0.0.`);
  });

  it.each([
    [1, 0],
    [2, 0],
    [1, 90_000],
    [2, 90_000],
  ])('of %i instances that heals %i ms after a write lasts until the old entries are gone', async (apart, ms) => {
    const { cluster, network, all, observe, cutOff } = await setUp(4, 0.1);
    for (const { cache } of all) for (const key of 'ab') await cache.wrap(key, () => 1);
    await cutOff(...all.slice(0, apart));
    await network.until(Promise.all([all[0].cache.invalidate('a'), all[3].cache.invalidate('b')]));
    await cluster.pass(ms);
    expect(all.filter(isStale)).toHaveLength(4);
    network.heal();
    expect(await observe(all, 14_000)).toEqual([true]);
    expect(await cluster.until(() => all.some(each => isStale(each) && !isPartitioned(each)), 40_000)).toBe(false);
    expect(all.filter(isPartitioned)).toHaveLength(0);
  });

  it('lasts while only some members have returned', async () => {
    const { all, observe, cutOff } = await setUp(4);
    await cutOff(all[2]);
    await cutOff(all[2], all[3]);
    await cutOff(all[3]);
    expect(all[0].node.members()).toHaveLength(2);
    expect(await observe(all, 2 * MINUTE)).toEqual([true]);
  });

  it.each([
    ['another service', { service: 'billing' }],
    ['another zone', { zone: 'west' }],
    ['a tool', { tags: { [GWYH_VISITOR]: 'watch' } }],
  ])('is not ended by a new member of %s', async (_name, options) => {
    const { all, start, observe, cutOff } = await setUp(3);
    await cutOff(all[2]);
    await start(options);
    expect(await observe(all, 2 * MINUTE)).toEqual([true]);
  });

  it.each(['before', 'after'])('is not ended by a deploy that starts instances %s it stops others', async order => {
    const { all, start, observe, cutOff } = await setUp(5);
    await cutOff(all[4]);
    for (const old of all.slice(1, 4)) {
      const steps = [() => start(), () => old.close()];
      for (const step of order === 'before' ? steps : steps.toReversed()) {
        await step();
        expect(await observe([all[0]], 40_000)).toEqual([true]);
      }
    }
    expect(await observe([all[0]], 2 * MINUTE)).toEqual([true]);
  });

  it('is not ended by a script', async () => {
    const { all, start, observe, cutOff } = await setUp(3);
    await cutOff(all[2]);
    const script = await start();
    expect(await observe(all, 55_000)).toEqual([true]);
    script.close();
    expect(await observe(all, 2 * MINUTE)).toEqual([true]);
  });

  it('counts again when a supposed replacement has gone', async () => {
    const { all, start, observe, cutOff } = await setUp(3);
    await cutOff(all[2]);
    const replica = await start();
    expect(await observe([all[0]], 65_000)).toEqual([true, false]);
    replica.close();
    expect(await observe([all[0]], 65_000)).toEqual([false, true]);
  });
});

describe('a crashed member', () => {
  it('counts for an hour', async () => {
    const { cluster, all } = await setUp(2);
    all[1].crash();
    await cluster.pass(60 * MINUTE, MINUTE);
    expect(isPartitioned(all[0])).toBe(true);
    await cluster.pass(30_000);
    expect(isPartitioned(all[0])).toBe(false);
  });

  it.each([
    ['its', 500, 30_000],
    ['its', 30_000, 20_000],
    ['another', 500, 75_000],
    ['another', 30_000, 65_000],
  ])('is replaced by one that starts at %s address after %i ms', async (address, ms, withinMs) => {
    const { cluster, all, start, observe } = await setUp(3);
    all[2].crash();
    await cluster.pass(ms);
    await start(address === 'its' ? { bind: `${all[2].host}:6969` } : {});
    expect(await observe([all[0]], withinMs)).toContain(true);
    all[1].close();
    expect(await observe(cluster.running, 20_000)).toEqual([false]);
    await start();
    expect(await observe(cluster.running, 2 * MINUTE)).toEqual([false]);
    expect(lossWarnings(cluster)).toEqual([]);
  });

  it('needs a replacement of its own', async () => {
    const { cluster, all, start, observe } = await setUp(4);
    for (const each of all.slice(2)) each.crash();
    await cluster.pass(20_000);
    await start();
    expect(await observe([all[0]], 90_000)).toEqual([true]);
    await start();
    expect(await observe([all[0]], 65_000)).toEqual([true, false]);
  });
});

describe('no partition is assumed or logged', () => {
  it.each([1, 4])('in a graceful deploy of %i instances, which DNS lists early and drops late', async size => {
    const { cluster, network, observe } = await setUp(0, 0.02);
    const hosts = Array.from({ length: 2 * size }, (_, i) => `10.9.0.${i + 1}`);
    const start = host => cluster.create({ bind: `${host}:6969`, peers: ['shop.test'] }).start();
    network.names.set('shop.test', hosts.slice(0, size));
    for (const host of hosts.slice(0, size)) await start(host);
    await cluster.pass(10_000);
    for (let i = 0; i < size; i++) {
      network.names.set('shop.test', hosts.slice(Math.max(0, i - 1), size + i + 1));
      expect(await observe(cluster.running, 30_000)).toEqual([false]);
      await start(hosts[size + i]);
      expect(await observe(cluster.running, 3_000)).toEqual([false]);
      cluster.instances[i].close();
    }
    network.names.set('shop.test', hosts.slice(size));
    expect(await observe(cluster.running, 4 * MINUTE)).toEqual([false]);
    expect([...lossWarnings(cluster), ...seedWarnings(cluster)]).toEqual([]);
  });

  it('when a member stalls for 3 s', async () => {
    const { all, observe } = await setUp(3);
    all[2].freeze(3_000);
    expect(await observe(all, 20_000)).toEqual([false]);
  });

  it.each([{ zone: GWYH_VISITOR }, { tags: { [GWYH_VISITOR]: 'watch' } }, { observer: true }])(
    'when a tool with %j leaves or is killed',
    async options => {
      const { cluster, all, observe } = await setUp(1);
      for (const end of ['close', 'crash']) {
        const tool = await cluster.start({ peers: [all[0].host], ...options });
        await cluster.pass(2_000);
        expect(all[0].node.members()).toHaveLength(1);
        tool[end]();
        expect(await observe(all, MINUTE)).toEqual([false]);
        expect(all[0].node.members()).toHaveLength(0);
      }
      expect(lossWarnings(cluster)).toEqual([]);
    },
  );

  it.each([[undefined], [[]], [[HOSTS[0]]], [() => []]])(
    'on a lone instance with the peers %s, which confirms',
    async peers => {
      const { network, start, observe } = await setUp(0);
      const lone = await start({ bind: `${HOSTS[0]}:6969`, peers });
      await network.until(lone.cache.invalidate('a', { confirm: true }));
      expect(await observe([lone], 4 * MINUTE)).toEqual([false]);
      expect(seedWarnings(lone)).toEqual([]);
    },
  );
});

describe('a seed that has never answered', () => {
  it.each([HOSTS[0], 'shop.test'])('counts as a partition until the node joins through %s', async seed => {
    const { cluster, network, start } = await setUp(0);
    const node = cluster.create({ peers: [seed] });
    expect(isPartitioned({ node })).toBe(false);
    await node.start();
    await cluster.pass(6_000);
    expect(isPartitioned({ node })).toBe(true);
    network.names.set('shop.test', [HOSTS[0]]);
    await start({ bind: `${HOSTS[0]}:6969`, peers: [] });
    await cluster.until(() => node.isReady || !isPartitioned({ node }));
    expect([node.isReady, isPartitioned({ node })]).toEqual([true, false]);
  });

  it('is not hidden by sibling workers, and counts until the old entries are gone', async () => {
    const { cluster, network, start, observe } = await setUp(0);
    network.partition([HOSTS[0]]);
    const all = [];
    for (const host of HOSTS)
      for (const port of [6969, 6970]) all.push(await start({ bind: `${host}:${port}`, peers: HOSTS }));
    await cluster.pass(10_000);
    for (const { cache } of all) await cache.wrap('a', () => 1);
    await network.until(all[1].cache.invalidate('a'));
    expect(await observe(all, 160_000)).toEqual([true]);
    expect(cluster.warnings).toEqual([]);
    await cluster.pass(4 * MINUTE);
    expect(all.map(seedWarnings)).toEqual([1, 1, 0, 0].map(i => [expect.stringContaining(`: ${HOSTS[i]}:6969.`)]));
    network.heal();
    expect(await observe(all, 14_000)).toEqual([true]);
    expect(await cluster.until(() => all.some(each => each.cache.has('a') && !isPartitioned(each)), 40_000)).toBe(
      false,
    );
    expect(all.filter(isPartitioned)).toHaveLength(0);
  });

  it.each([
    ['still lists', 1],
    ['has dropped', 0],
  ])('is no partition if another has, and one that DNS %s draws %i warnings', async (_name, count) => {
    const { cluster, network, all, start, observe } = await setUp(1);
    network.names.set('other.test', [HOSTS[0]]);
    const instance = await start({ peers: [all[0].host, 'other.test'] });
    await cluster.pass(MINUTE);
    if (count === 0) network.names.delete('other.test');
    expect(await observe([instance], 4 * MINUTE)).toEqual([false]);
    expect(seedWarnings(instance)).toHaveLength(count);
  });
});

describe('confirm on a node without members', () => {
  it.each([{ keys: WRONG_KEYS }, { peers: HOSTS }, { peers: ['misspelt.test'] }])('rejects with %j', async options => {
    const { cluster, network, start } = await setUp(1);
    const job = await start(options);
    for (let call = 0; call < 2; call++) {
      const since = network.now();
      const error = await cluster.outcome(confirm(job));
      expect(error).toBeInstanceOf(GwyhUnconfirmedError);
      expect(error.unconfirmed).toEqual([]);
      expect(error.message).toContain('never joined. No response from the seeds (');
      expect(network.now() - since).toBeCloseTo(10_000, -2);
    }
  });

  it('resolves if the node joins within the timeout', async () => {
    const { cluster, network, all, start } = await setUp(2);
    await all[1].cache.wrap('a', () => 1);
    cluster.isolate(...cluster.nodes);
    network.schedule(network.now() + 6_000, () => network.heal());
    await network.until(confirm(await start()));
    expect(all[1].cache.has('a')).toBe(false);
  });

  it('rejects if the node closes first', async () => {
    const { cluster, network, start } = await setUp(0);
    const job = await start({ peers: HOSTS, closeTimeoutMs: 100 });
    network.schedule(network.now() + 6_000, () => job.close());
    expect(await cluster.outcome(confirm(job))).toBeInstanceOf(GwyhClosedError);
  });

  it('resolves on the first of several seeds', async () => {
    const { cluster, start } = await setUp(0);
    expect(await cluster.outcome(confirm(await start({ bind: `${HOSTS[0]}:6969`, peers: HOSTS })))).toBeUndefined();
  });

  it('resolves on a lone seed whose DNS server has failed', async () => {
    const { cluster, network, start, observe } = await setUp(0);
    network.names.set('shop.test', [HOSTS[0]]);
    const lone = await start({ bind: `${HOSTS[0]}:6969`, peers: ['shop.test'] });
    network.names.delete('shop.test');
    expect(await observe([lone], 20_000)).toEqual([false]);
    expect(await cluster.outcome(confirm(lone))).toBeUndefined();
  });

  it('resolves after all others have left', async () => {
    const { cluster, all } = await setUp(2);
    all[0].close();
    await cluster.pass(5_000);
    expect(await cluster.outcome(confirm(all[1]))).toBeUndefined();
  });
});

const READERS = {
  GwyhCache(node) {
    const cache = new GwyhCache(node, { partitionTtlMs: '10s', staleMs: Infinity });
    return (key, value) => cache.wrap(key, () => value);
  },
  GwyhKeyvStore(node) {
    const store = new GwyhKeyvStore(node, { partitionTtlMs: '10s', sharedStoreLagMs: 0 });
    return (key, value) => readThrough(store, key, () => value);
  },
};

describe('partitionTtlMs', () => {
  it.each(Object.keys(READERS))('limits the entries of %s on both sides, and only during a partition', async name => {
    const { all, cluster, network, cutOff } = await setUp(4);
    const readers = all.map(({ node }) => READERS[name](node));
    async function readAfter(ms, key, value) {
      await cluster.pass(ms);
      return (await cluster.outcome(Promise.all(readers.map(read => read(key, value))))).join('');
    }
    await readAfter(0, 'unread', 1);
    expect([await readAfter(0, 'k', 1), await readAfter(20_000, 'k', 2)]).toEqual(['1111', '1111']);
    await cutOff(...all.slice(2));
    expect([await readAfter(0, 'k', 2), await readAfter(9_500, 'k', 3), await readAfter(500, 'k', 3)]).toEqual([
      '2222',
      '2222',
      '3333',
    ]);
    network.heal();
    expect([await readAfter(MINUTE, 'unread', 4), await readAfter(20_000, 'unread', 5)]).toEqual(['4444', '4444']);
  });

  it('counts from the load of the oldest value that an entry was built from', async () => {
    const { all, cluster, cutOff } = await setUp(2);
    const cache = new GwyhCache(all[0].node, { partitionTtlMs: '10s' });
    const price = () => cache.wrap('price', () => 1);
    await cutOff(all[0]);
    await price();
    await cluster.pass(9_000);
    await cache.wrap('page', price);
    expect(cache.has('page')).toBe(true);
    await cluster.pass(1_000);
    expect(cache.has('page')).toBe(false);
  });
});

import { afterEach, describe, expect, it, vi } from 'vitest';
import { GwyhCache, GwyhUnconfirmedError } from '../../../lib/cache/index.js';
import { encode } from '../../../lib/cache/bus/invalidation-codec.js';
import { GwyhClosedError, GwyhNode, GwyhTimeoutError } from '../../../lib/runtime/index.js';
import { startCaches, startLoad } from '../../support/nodes/cache-cluster.js';
import { startInstances } from '../../support/nodes/deployment.js';

async function start(options, nodeOptions) {
  const cluster = await startCaches(2, node => new GwyhCache(node, options), nodeOptions);
  return { ...cluster, a: cluster.caches[0], b: cluster.caches[1] };
}
const fill = (cache, key = 'k', options) => cache.wrap(key, () => 'old', options);

afterEach(() => vi.useRealTimers());

it('refuses an observer node, which would never receive an invalidation', () => {
  expect(() => new GwyhCache(new GwyhNode({ observer: true }))).toThrow(/"observer".*gets no invalidations/);
});

describe('wrap()', () => {
  it('shares one load, and leaves the copies of other instances alone', async () => {
    const { a, b, settle } = await start();
    await fill(b);
    expect(await Promise.all([a.wrap('k', () => null), fill(a)])).toEqual([null, null]);
    await settle();
    expect([await fill(a), b.has('k')]).toEqual([null, true]);
    expect(a.stats()).toMatchObject({ entries: 1, hits: 1, misses: 2, loads: 1 });
  });

  it('caches neither errors nor undefined', async () => {
    const { a } = await start();
    await expect(a.wrap('k', () => Promise.reject(new Error('down')))).rejects.toThrow('down');
    await expect(a.wrap('k', () => JSON.parse('{'))).rejects.toThrow(SyntaxError);
    await a.wrap('k', () => undefined);
    expect(await fill(a)).toBe('old');
  });

  it.each([['invalidate', 'k'], ['invalidateTag', 't'], ['clear']])(
    'neither stores nor joins a load overtaken by %s()',
    async (method, ...args) => {
      const { a, caches, settle } = await start();
      const loads = await Promise.all(caches.map(cache => startLoad(cache, 'k', { tags: ['t'] })));
      await a[method](...args);
      await settle();
      for (const [i, cache] of caches.entries()) {
        expect(await cache.wrap('k', () => 'new')).toBe('new');
        expect(await loads[i]('old')).toBe('old');
        expect(await fill(cache)).toBe('new');
        expect(cache.stats().discardedLoads).toBe(1);
      }
    },
  );

  it('expires entries and hung loads, and evicts the least recently used entry', async () => {
    const { a } = await start({ ttlMs: 100, maxLoadMs: 100, maxEntries: 2 });
    vi.useFakeTimers({ toFake: ['performance'] });
    await fill(a, 'long', { ttlMs: 200 });
    for (const key of ['unused', 'long', 'short']) await fill(a, key);
    await startLoad(a, 'hung');
    expect([a.has('unused'), a.has('short'), a.stats().evictions]).toEqual([false, true, 1]);
    vi.advanceTimersByTime(100);
    expect([a.has('short'), a.has('long'), await fill(a, 'hung')]).toEqual([false, true, 'old']);
  });
});

describe('an invalidation', () => {
  it('drops exactly its key, however odd or long', async () => {
    const { a, b, settle } = await start();
    const long = 'x'.repeat(1_100_000);
    const keys = [
      '',
      '\0',
      '\0/\0',
      ...[254, 255, 256, 257].map(length => 'x'.repeat(length)),
      '__proto__',
      '\ud800',
      '\ud801',
      `${long}\ud800`,
      `${long}\ud801`,
    ];
    for (const key of keys) await fill(b, key);
    for (const [i, key] of keys.entries()) {
      await a.invalidate(key);
      await settle();
      expect([b.has(key), b.stats().invalidated]).toEqual([false, i + 1]);
    }
  });

  it('stays in its namespace, and reaches other caches of the same node', async () => {
    const { a, b, settle, instances } = await start();
    const sibling = new GwyhCache(instances[0].node, { namespace: 'x' });
    const views = [b, b.namespace('x'), sibling, b.namespace('x').namespace('y'), b.namespace('x1:y')];
    for (const view of views) await fill(view, 'k', { tags: ['t'] });
    await a.namespace('x').invalidateTag('t');
    await settle();
    expect(views.map(view => view.has('k'))).toEqual([true, false, false, true, true]);
    await sibling.clear();
    await settle();
    expect(views.map(view => view.has('k'))).toEqual([true, false, false, false, true]);
  });

  it('of an unknown kind flushes the cache', async () => {
    const { b, settle, instances } = await start();
    await fill(b);
    await instances[0].node.channel('gwyh.cache').broadcast(Uint8Array.of(0, 3, 0xff, 0xff));
    await settle();
    expect(b.stats()).toMatchObject({ entries: 0, flushes: 1 });
  });

  it('is confirmed by all members, with or without a cache', async () => {
    const { a, b, deployment, network } = await start();
    await startInstances(deployment, 1);
    await fill(b);
    expect(await network.until(a.invalidate('k', { confirm: true }).then(() => b.has('k')))).toBe(false);
  });

  it('is confirmed on a lone instance that has just started', async () => {
    const { deployment, network } = await startCaches(0);
    const cache = new GwyhCache((await deployment.start()).node);
    await expect(network.until(cache.invalidate('k', { confirm: true }))).resolves.toBeUndefined();
  });

  it.each([
    ['leaves at once', () => {}],
    [
      'takes longer to leave than the call may wait',
      (node, network) => {
        // The node has these events to hand over first.
        network.conditions = () => ({ latencyMs: 150 });
        for (let i = 0; i < 60; i++) void node.broadcast(Buffer.alloc(100_000));
      },
    ],
  ])('is confirmed while a member closes and %s', async (_, prepare) => {
    const { a, b, network, instances } = await start();
    await fill(b);
    prepare(instances[1].node, network);
    instances[1].close();
    const outcomes = [];
    for (let ms = 0; ms < 300; ms += 3) {
      outcomes.push(a.invalidate('k', { confirm: true, timeoutMs: 1_500 }).then(() => b.has('k'), String));
      await network.run(3);
    }
    expect(await network.until(Promise.all(outcomes))).toEqual(Array(100).fill(false));
  });

  it('is not confirmed by a member that is busy and stays, or that crashes', async () => {
    const { a, network, instances } = await start();
    const causeOf = () =>
      network.until(
        a.invalidate('k', { confirm: true, timeoutMs: 60_000 }).catch(error => error.unconfirmed[0].error.name),
      );
    instances[1].node.running.messaging.server.budget.admits = () => false;
    expect(await causeOf()).toBe('GwyhBusyError');
    instances[1].crash();
    expect(await causeOf()).toBe('GwyhMemberLostError');
  });

  it('names a member that does not confirm, and reaches it later', async () => {
    const { a, b, deployment, network, instances } = await start();
    await fill(b);
    network.partition([instances[1].host]);
    const error = await network.until(a.invalidate('k', { confirm: true, timeoutMs: 500 }).catch(error => error));
    expect(error).toBeInstanceOf(GwyhUnconfirmedError);
    expect(error.unconfirmed).toMatchObject([
      { member: { id: instances[1].node.id }, error: expect.any(GwyhTimeoutError) },
    ]);
    network.heal();
    expect(await deployment.until(() => !b.has('k'), 15_000)).toBe(true);
  });

  it('starts a node that is not running yet', async () => {
    const { b, deployment } = await start();
    await fill(b);
    const node = deployment.create();
    await new GwyhCache(node).invalidate('k');
    expect(await deployment.until(() => !b.has('k'), 15_000)).toBe(true);
  });

  it('from a long isolation arrives on joining, ahead of `missed`', async () => {
    const { b, deployment, network } = await start();
    await fill(b);
    const { node, host } = await deployment.start();
    network.partition([host]);
    await new GwyhCache(node).invalidate('k');
    await deployment.pass(45_000);
    network.heal();
    await deployment.until(() => !b.has('k'), 15_000);
    expect(b.stats()).toMatchObject({ invalidated: 1, flushes: 0 });
  });

  it('becomes a clear if the send queue is full', async () => {
    const logger = { warn: vi.fn<(line: string) => void>() };
    const { a, b, network, instances } = await start({ logger }, { maxSendQueueBytes: 65_536 });
    await fill(b);
    network.advance(1_000);
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    const { node } = instances[0];
    const channel = node.channel('gwyh.cache', { ordered: false });
    const filler = encode('keyv', { kind: 'key', id: 'x'.repeat(250) });
    while (node.metrics().broadcastsRefused === 0) channel.broadcast(filler).catch(() => {});
    const sent = Promise.all(['x', 'y', 'k'].map(key => a.invalidate(key)));
    await vi.advanceTimersByTimeAsync(350);
    network.advance(3_000);
    expect(b.has('k')).toBe(true);
    await vi.advanceTimersByTimeAsync(100);
    await sent;
    network.advance(200);
    expect(b.stats()).toMatchObject({ entries: 0, flushes: 0 });
    expect(logger.warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('maxSendQueueBytes'));
  });

  it('fails and is logged if the node is closed, which also ends caching', async () => {
    const logger = { warn: vi.fn<(line: string) => void>() };
    const { a, network, instances } = await start({ logger });
    await fill(a);
    await network.until(instances[0].node.close());
    expect(await a.wrap('k', () => 'new')).toBe('new');
    for (const confirm of [true, false]) await expect(a.invalidate('k', { confirm })).rejects.toThrow(GwyhClosedError);
    expect(logger.warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('was not sent'));
    expect(a.stats().sendErrors).toBe(2);
  });
});

it('stores nothing until the node has started, and says so', async () => {
  const logger = { warn: vi.fn<(line: string) => void>() };
  const { deployment } = await startCaches(0);
  const node = deployment.create({ peers: [] });
  const cache = new GwyhCache(node, { logger });
  expect([await fill(cache), await cache.wrap('k', () => 'new')]).toEqual(['old', 'new']);
  expect(logger.warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('node.start()'));
  await node.start();
  await fill(cache);
  expect(cache.has('k')).toBe(true);
});

it('flushes on first joining', async () => {
  const { deployment } = await start();
  const cache = new GwyhCache((await deployment.start()).node);
  await fill(cache);
  expect(cache.has('k')).toBe(true);
  await deployment.until(() => deployment.isWhole);
  expect(cache.has('k')).toBe(false);
});

it('bypassWhenIsolated keeps nothing from before or during an outage', async () => {
  const { b, deployment, network, instances } = await start({ bypassWhenIsolated: true });
  await fill(b, 'before');
  network.partition([instances[1].host]);
  await deployment.until(() => !instances[1].node.isReady);
  expect([await b.wrap('k', () => 1), await b.wrap('k', () => 2)]).toEqual([1, 2]);
  const finish = await startLoad(b, 'during');
  network.heal();
  await deployment.until(() => deployment.isWhole);
  await finish('old');
  await fill(b, 'after');
  expect(['before', 'during', 'after'].filter(key => b.has(key))).toEqual(['after']);
});

it.each([
  ['invalidate', ['a', 'b', 'a']],
  ['invalidateTag', ['tag:a', 'tag:b']],
])('%s() takes an array, and drops nothing if it is empty or has a wrong name', async (method, names) => {
  const { a, b, network } = await start();
  const keys = ['a', 'b', 'c'];
  const held = () => [a, b].map(cache => keys.filter(key => cache.has(key)));
  for (const key of keys) for (const cache of [a, b]) await fill(cache, key, { tags: [`tag:${key}`] });

  await a[method]([]);
  await expect(a[method]([...names, 42])).rejects.toThrow('cannot be 42');
  expect(held()).toEqual([keys, keys]);

  await network.until(a[method](names, { confirm: true }));
  expect(held()).toEqual([['c'], ['c']]);
});

it('names invalid arguments', async () => {
  const { a, instances } = await start();
  expect(() => new GwyhCache()).toThrow('pass a GwyhNode');
  expect(() => new GwyhCache(instances[0].node, { ttl: 5 })).toThrow(
    'Option "ttl" is invalid: there is no such option. Did you mean "ttlMs"?',
  );
  expect(() => new GwyhCache(instances[0].node, { maxEntries: 0 })).toThrow('"maxEntries" cannot be 0');
  await expect(a.invalidate(42)).rejects.toThrow('"key" cannot be 42');
  await expect(a.wrap('k', 'value')).rejects.toThrow('"loader"');
  for (const options of [5_000, { ttlMs: NaN }, { tags: 't' }])
    await expect(fill(a, 'k', options)).rejects.toThrow('cannot be');
});

it('reads numbers and booleans as ConfigService provides them', async () => {
  const { a, b, network } = await start({
    ttlMs: '2s\n',
    maxEntries: '"3"',
    maxLoadMs: '',
    bypassWhenIsolated: 'FALSE',
  });
  await fill(b);
  await a.invalidate('other', { confirm: 'false' });
  expect(await network.until(a.invalidate('k', { confirm: 'true', timeoutMs: '5s' }).then(() => b.has('k')))).toBe(
    false,
  );
  vi.useFakeTimers({ toFake: ['performance'] });
  const lifetimes = { evicted: '1h', default: undefined, month: '720h', forever: 'Infinity' };
  for (const [key, ttlMs] of Object.entries(lifetimes)) await fill(a, key, { ttlMs });
  const held = () => Object.keys(lifetimes).filter(key => a.has(key));
  expect(held()).toEqual(['default', 'month', 'forever']);
  vi.advanceTimersByTime(2_000);
  expect(held()).toEqual(['month', 'forever']);
  await expect(fill(a, 'k', { ttlMs: '60.000' })).rejects.toThrow('ambiguous');
  await fill(a, 'days', { ttlMs: '30d' });
  vi.advanceTimersByTime(29 * 86_400_000);
  expect(a.has('days')).toBe(true);
  vi.advanceTimersByTime(86_400_001);
  expect(a.has('days')).toBe(false);
});

import { Keyv } from 'keyv';
import { Keyv as Keyv5 } from 'keyv-5';
import { describe, expect, it } from 'vitest';
import { GwyhCache, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { watchInvalidations } from '../../../lib/cache/tools.js';
import { askForChecks } from '../../../lib/cli/cache/checks.js';
import { dropEverywhere, findEverywhere } from '../../../lib/cli/cache/cluster-caches.js';
import { checkCaches } from '../../../lib/cli/doctor/cache-checks.js';
import { survey } from '../../../lib/cli/survey.js';
import { ASKING, BRIEF, LASTING } from '../../../lib/cli/visit.js';
import { GWYH_VISITOR, GwyhInspector } from '../../../lib/runtime/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const key = (name, ...namespace) => ({ kind: 'key', name, namespace });
const tag = (name, ...namespace) => ({ kind: 'tag', name, namespace });

async function start(size, { loss = 0, cacheOptions = {}, nodeOptions = {} } = {}) {
  const cluster = new NodeCluster(1, { conditions: { loss }, defaults: () => ({ service: 'shop', ...nodeOptions }) });
  const caches = [];
  const nodes = await cluster.add(size, node => caches.push(new GwyhCache(node, cacheOptions)));
  await cluster.pass(6_000);
  async function visit(options = ASKING, setUp = _node => {}) {
    const visitor = cluster.createInstance({ zone: GWYH_VISITOR, ...options, peers: cluster.instances[0].host });
    const { node } = visitor;
    setUp(node);
    await node.start();
    expect(await cluster.until(() => node.isReady)).toBe(true);
    await cluster.pass(2_000);
    return Object.assign(visitor, {
      find: name => cluster.outcome(findEverywhere(node, name, 5_000)),
      drop: name => cluster.outcome(dropEverywhere(node, name, 5_000)),
    });
  }
  const statusOf = async node => (await cluster.outcome(new GwyhInspector(node).status(node.id))).caches;
  const fill = (...names) => Promise.all(caches.flatMap(cache => names.map(name => cache.wrap(name, () => 'secret'))));
  return { cluster, nodes, caches, visit, statusOf, fill };
}

describe('find', () => {
  it('reports the age, the tags and the keys that were read, and no value', async () => {
    const { cluster, caches, visit } = await start(2);
    await cluster.add(1);
    const tool = await visit();
    const price = () => caches[1].wrap('price:7', () => 'secret', { tags: ['prices'] });
    await caches[1].wrap('cart:1', price, { tags: ['carts'], ttlMs: 600_000 });
    await cluster.pass(4_000);
    const before = caches[1].stats();
    const reports = await tool.find(key('cart:1'));
    const entry = { type: 'GwyhCache', ageMs: expect.closeTo(4_000, -3), expiresInMs: expect.closeTo(590_000, -5) };
    expect(reports.map(({ found }) => found.entries)).toEqual([
      [],
      [{ ...entry, tags: ['carts', 'prices'], keysRead: ['price:7'], omitted: 0 }],
    ]);
    expect(JSON.stringify(reports)).not.toContain('secret');
    expect((await tool.find(tag('prices'))).map(({ found }) => found.count)).toEqual([0, 2]);
    expect(caches[1].stats()).toEqual(before);
  });

  it("reports the copy that a home holds, and counts it once beside the home's own entry", async () => {
    const { cluster, caches, visit } = await start(2, {
      cacheOptions: { distribute: true },
      nodeOptions: { service: 'shop' },
    });
    const tool = await visit();
    // One of these reads is by the key's home.
    const holders = [];
    for (const cache of caches) {
      await cluster.outcome(cache.wrap('a', () => 1, { tags: ['t'] }));
      await cluster.pass(100);
      const expected = caches.map(each => Math.min(1, each.stats().entries));
      for (const name of [key('a'), tag('t')]) {
        expect(await tool.find(name)).toMatchObject(expected.map(count => ({ found: { count, otherNamespaces: [] } })));
      }
      holders.push(...(await tool.find(key('a'))).flatMap(({ found }) => found.entries));
      await tool.drop(key('a'));
      await cluster.pass(1_000);
      expect(caches.map(each => each.stats().entries)).toEqual([0, 0]);
    }
    expect(holders).toMatchObject(Array(3).fill({ tags: ['t'], keysRead: [] }));
  });

  it('does not save an entry from eviction', async () => {
    const { caches, visit, fill } = await start(1, { cacheOptions: { maxEntries: 2 } });
    await fill('a', 'b');
    expect(await (await visit()).find(key('a'))).toMatchObject([{ found: { count: 1 } }]);
    await fill('c');
    expect([caches[0].has('a'), caches[0].has('b')]).toEqual([false, true]);
  });

  it('lists 50 of many long tags, even with the smallest message limit', async () => {
    const { caches, visit } = await start(1, { nodeOptions: { maxMessageBytes: 1_024 } });
    const tags = Array.from({ length: 80 }, (_, i) => String(i).padEnd(200, 'ü'));
    await caches[0].wrap('a', () => 1, { tags });
    const [{ found }] = await (await visit()).find(key('a'));
    expect(found.entries).toMatchObject([{ tags: tags.slice(0, 50), omitted: 30 }]);
  });

  it('names the other namespaces that have the key or tag', async () => {
    const { nodes, caches, visit, fill } = await start(1);
    await caches[0]
      .namespace('1:a/')
      .namespace('b')
      .wrap('k', () => 1, { tags: ['t'] });
    await new Keyv({ store: new GwyhKeyvStore(nodes[0]), namespace: 'http' }).set('k', 1);
    await fill('kk', 'k');
    const tool = await visit();
    const others = async name => (await tool.find(name))[0].found.otherNamespaces;
    expect(await others(key('k'))).toEqual([['1:a/', 'b'], ['http']]);
    expect(await others(key('k', 'http'))).toEqual([[], ['1:a/', 'b']]);
    expect(await others(tag('t'))).toEqual([['1:a/', 'b']]);
  });
});

describe('invalidate', () => {
  it.each([0, 0.1])('drops exactly its key or tag, with a loss of %d', async loss => {
    const { caches, visit, fill } = await start(4, { loss });
    const names = [
      '',
      'price:7',
      '\0\u001b[2J',
      '3:abc/',
      '\ud800',
      'x'.repeat(255),
      'x'.repeat(256),
      'é'.repeat(5_000),
    ];
    const views = caches.map(cache => cache.namespace('a').namespace('b'));
    await fill(...names);
    for (const view of views) await view.wrap('price:7', () => 1, { tags: ['prices'] });
    const tool = await visit();
    for (const [i, name] of [...names.map(each => key(each)), tag('prices', 'a', 'b')].entries()) {
      expect((await tool.drop(name)).reports).toMatchObject(caches.map(() => ({ answer: 'ok', found: { count: 1 } })));
      expect(caches.map(cache => cache.stats().entries)).toEqual(caches.map(() => names.length - i));
    }
  });

  it.each([
    ['no Keyv', store => store, []],
    ["Keyv 5's default namespace", store => new Keyv5({ store }), []],
    ['no namespace', store => new Keyv({ store, namespace: undefined }), []],
    ['a namespace', store => new Keyv({ store, namespace: 'http' }), ['http']],
  ])('drops a key of a store with %s', async (_title, wrap, namespace) => {
    const { nodes, visit } = await start(2);
    const stores = nodes.map(node => wrap(new GwyhKeyvStore(node)));
    for (const store of stores) for (const name of ['/a?b=1', '/a']) await store.set(name, 'x');
    const { reports } = await (await visit()).drop(key('/a?b=1', ...namespace));
    expect(reports).toMatchObject(stores.map(() => ({ found: { entries: [{ type: 'GwyhKeyvStore' }] } })));
    for (const store of stores) expect([await store.has('/a?b=1'), await store.has('/a')]).toEqual([false, true]);
  });

  it('reports an instance that it cannot reach, but not one that leaves', async () => {
    const { cluster, caches, visit, fill } = await start(4);
    await fill('a');
    const tool = await visit();
    cluster.instances[1].stall();
    cluster.instances[2].close();
    const { reports } = await tool.drop(key('a'));
    expect(reports.map(({ answer }) => answer)).toEqual(['ok', 'unreachable', 'ok']);
    expect([caches[0].has('a'), caches[3].has('a')]).toEqual([false, false]);
  });

  it.each([
    [2_500, 'ok', true],
    [5_100, 'unreachable', false],
  ])('takes an instance that is frozen for %i ms as %s', async (ms, answer, isBroadcast) => {
    const { cluster, visit } = await start(1);
    const tool = await visit();
    cluster.instances[0].freeze(ms);
    expect(await tool.drop(key('a'))).toMatchObject({ isBroadcast, reports: [{ answer }] });
  });

  it('reports a partition, and reaches the other side when that ends', async () => {
    const { cluster, nodes, caches, visit, fill } = await start(3);
    await fill('a');
    cluster.network.partition([cluster.instances[2].host]);
    expect(await cluster.until(() => nodes[0].members().length === 1)).toBe(true);
    const tool = await visit();
    const report = {
      answer: 'ok',
      found: { state: 'partitioned', lostAddresses: [`${cluster.instances[2].host}:6969`] },
    };
    expect(await tool.drop(key('a'))).toMatchObject({ isBroadcast: true, reports: [report, report] });
    tool.close();
    await cluster.pass(5_000);
    expect(caches[2].has('a')).toBe(true);
    cluster.network.heal();
    await cluster.pass(40_000);
    expect(caches[2].has('a')).toBe(false);
  });
});

describe('watch', () => {
  it('describes each kind of invalidation, with its sender', async () => {
    const { cluster, nodes, caches, visit } = await start(2);
    const lines = [];
    await visit(LASTING, node => watchInvalidations(node, (seen, { id }) => lines.push({ ...seen, id })));
    const keyv = new Keyv({ store: new GwyhKeyvStore(nodes[1]), namespace: 'http' });
    await caches[1].invalidate('/7:a');
    await caches[1].namespace('eu').invalidateTag('prices');
    await caches[1].namespace('eu').clear();
    await caches[1].clear();
    await keyv.set('a', 1);
    await keyv.delete('a');
    await cluster.pass(500);
    const line = (type, kind, name, ...namespace) => ({ type, kind, name, namespace, id: nodes[1].id });
    expect(lines).toEqual([
      line('GwyhCache', 'key', '/7:a'),
      line('GwyhCache', 'tag', 'prices', 'eu'),
      line('GwyhCache', 'clear', undefined, 'eu'),
      line('GwyhCache', 'clear', undefined),
      line('GwyhKeyvStore', 'set', 'a', 'http'),
      line('GwyhKeyvStore', 'key', 'a', 'http'),
    ]);
  });

  it('does not slow an import while it is frozen', async () => {
    const durations = [];
    for (const isWatched of [false, true]) {
      const { cluster, caches, visit, fill } = await start(3);
      await fill('last', 'other');
      if (isWatched) (await visit(LASTING, node => watchInvalidations(node, () => {}))).stall();
      const startedAt = cluster.network.now();
      void (async () => {
        for (let i = 0; i < 20_000; i++) await caches[0].invalidate(String(i).padEnd(200));
        await caches[0].invalidate('last');
      })();
      expect(await cluster.network.runUntil(() => caches.every(cache => !cache.has('last')), 60_000)).toBe(true);
      durations.push(cluster.network.now() - startedAt);
      await cluster.pass(40_000);
      expect(caches.map(cache => cache.has('other'))).toEqual([true, true, true]);
    }
    expect(durations[1]).toBeLessThan(1.2 * durations[0]);
  });
});

describe('a visit', () => {
  const cases = [1, 3].flatMap(size => ['close', 'crash'].map(end => [size, end]));
  it.each(cases)('to %i instances causes no flush and no partition, if it ends with a %s', async (size, end) => {
    const { cluster, nodes, caches, visit, fill, statusOf } = await start(size, {
      cacheOptions: { partitionTtlMs: 1_000 },
    });
    await fill('a');
    for (const options of [ASKING, BRIEF, LASTING]) {
      const tool = await visit(options, node => options === LASTING && watchInvalidations(node, () => {}));
      await tool.drop(key('b'));
      tool[end]();
      await cluster.pass(60_000);
      expect(caches.map(cache => cache.has('a'))).not.toContain(false);
    }
    expect(await statusOf(nodes[0])).toMatchObject([{ state: 'current', entries: 1 }]);
  });

  it.each(['during', 'after'])('leaves the flush to a first instance that joins %s it', async when => {
    const { cluster, nodes, visit, fill, statusOf } = await start(1);
    const tool = await visit(LASTING);
    if (when === 'after') tool.close();
    await cluster.pass(3_000);
    await fill('a');
    await cluster.add(1);
    expect(await statusOf(nodes[0])).toMatchObject([{ entries: 0, lastFlush: { reason: 'join', entries: 1 } }]);
  });

  it('does not let a node that has reached no seed confirm an invalidation', async () => {
    const { cluster, caches, visit } = await start(1, { nodeOptions: { peers: '10.0.9.9' } });
    const confirm = () => cluster.outcome(caches[0].invalidate('a', { confirm: true }));
    const tool = await visit(LASTING);
    expect(await confirm()).toMatchObject({ name: 'GwyhUnconfirmedError' });
    tool.close();
    await cluster.pass(5_000);
    expect(await confirm()).toMatchObject({ name: 'GwyhUnconfirmedError' });
  });

  it('does not end the bypass of an isolated instance', async () => {
    const { cluster, nodes, caches, visit, fill } = await start(2, { cacheOptions: { bypassWhenIsolated: true } });
    await visit(LASTING);
    cluster.instances[1].close();
    await cluster.pass(10_000);
    await visit({ ...LASTING, zone: 'eu', tags: { [GWYH_VISITOR]: 'watch' } });
    await fill('a');
    expect([nodes[0].isReady, caches[0].has('a')]).toEqual([true, false]);
    await cluster.add(1);
    await fill('a');
    expect(caches[0].has('a')).toBe(true);
  });
});

it('the status adds up the caches of each type, and counts a confirmed invalidation once', async () => {
  const { cluster, nodes, caches, fill, statusOf } = await start(2);
  const second = new GwyhCache(nodes[0]);
  const store = new GwyhKeyvStore(nodes[0]);
  await fill('a', 'b');
  for (let i = 0; i < 3; i++) await second.wrap('c', () => 1);
  await store.get('a');
  for (const name of ['a', 'written']) await store.set(name, 1);
  await store.getRaw('a');
  await cluster.outcome(caches[1].invalidate('b', { confirm: true }));
  await cluster.pass(500);
  expect(await statusOf(nodes[0])).toMatchObject([
    { type: 'GwyhCache', entries: 2, hits: 2, misses: 3, loads: 3, invalidationsSent: 0, invalidationsReceived: 1 },
    { type: 'GwyhKeyvStore', entries: 2, hits: 1, misses: 1, loads: 1, invalidationsSent: 2, invalidationsReceived: 0 },
  ]);
  second.close();
  second.close();
  expect((await statusOf(nodes[0]))[0]).toMatchObject({ entries: 1, hits: 2, loads: 3 });
});

it('a freeze counts as one flush, however many caches it empties', async () => {
  const { cluster, nodes, caches, fill, statusOf } = await start(1);
  caches.push(new GwyhCache(nodes[0]), new GwyhCache(nodes[0]));
  await fill('a');
  for (const freeze of [1, 2]) {
    cluster.instances[0].freeze(6_000);
    await cluster.pass(7_000);
    await fill('a');
    expect(await statusOf(nodes[0])).toMatchObject([{ flushes: { freeze }, lastFlush: { entries: 3 } }]);
  }
});

it('doctor names an instance that is cut off and one that keeps flushing, until both have recovered', async () => {
  const { cluster, fill, visit } = await start(3);
  const [, frozen, cutOff] = cluster.instances;
  const check = async () => checkCaches(await cluster.outcome(survey((await visit()).node, 5_000)));
  cluster.network.partition([cutOff.host]);
  for (let i = 0; i < 4; i++) {
    await fill('a');
    frozen.freeze(5_500);
    await cluster.pass(30_000);
  }
  expect(await check()).toMatchObject([
    { level: 'warn', message: expect.stringContaining(`cut off: ${cutOff.host}:6969.`) },
    { level: 'warn', message: expect.stringContaining(`flushing on ${frozen.host}:6969 `) },
  ]);
  cluster.network.heal();
  await cluster.pass(300_000);
  expect(await check()).toMatchObject([{ level: 'ok' }]);
});

it('an instance lists its checks for 100 masked prefixes, and adds up the others', async () => {
  const { cluster, visit, fill } = await start(1, { cacheOptions: { verify: 1 } });
  const { node } = await visit();
  const words = Array.from({ length: 110 }, (_, i) => String(i).replace(/\d/g, digit => 'abcdefghij'[digit]));
  for (let read = 0; read < 2; read++) await fill('user:1', 'user:2', 'xKqLmZZsecretTvBnRR', ...words);
  const [report] = await cluster.outcome(survey(node, 5_000));
  const { checksByPrefix } = await cluster.outcome(askForChecks(node, report, 5_000));
  expect(checksByPrefix[0]).toEqual({ prefix: 'user', matched: 2, explained: 0, wrong: 0, uncompared: 0 });
  expect(checksByPrefix.slice(100)).toMatchObject([{ prefix: '(other)', matched: 12 }]);
  expect(JSON.stringify(checksByPrefix)).not.toContain('secret');
});

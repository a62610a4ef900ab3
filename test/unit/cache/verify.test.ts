import { AsyncLocalStorage } from 'node:async_hooks';
import { afterEach, expect, it, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { startLoad, startPair } from '../../support/nodes/cache-cluster.js';

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

async function start(options = {}) {
  const pair = await startPair({ verify: 1, ...options });
  const pass = (ms = 5_000) => pair.deployment.pass(ms);
  async function differ(key = 'k', cache = pair.a) {
    await cache.wrap(key, () => 'old secret');
    expect(await cache.wrap(key, () => 'new secret')).toBe('new secret');
  }
  return { ...pair, pass, differ };
}

it('a difference without an invalidation is counted, named without its value, and dropped with its outer entry', async () => {
  const { a, warnings, pass, differ } = await start();
  expect(a.stats()).toMatchObject({ checks: 0, findings: 0 });
  await a.wrap('page', () => differ());
  await a.wrap('k', () => 'new secret');
  await pass();
  expect(a.stats()).toMatchObject({ hits: 2, checks: 2, findings: 1, entries: 0 });
  expect(warnings).toEqual([expect.stringMatching(/"k" differs from.*tenant/)]);
  expect(warnings[0]).not.toContain('secret');
});

it.each([
  [0, 3_500, 0],
  [0, 5_000, 1],
  [8_000, 3_500, 0],
  [8_000, 5_000, 1],
])('with commitLagMs %i, an invalidation after %i ms leaves %i findings', async (commitLagMs, delayMs, findings) => {
  const { a, b, pass, differ } = await start({ commitLagMs });
  await differ();
  await pass(delayMs);
  await b.invalidate('k');
  await pass();
  expect(a.stats().findings).toBe(findings);
});

it.each([4_500, 9_000, 40_000])('an invalidation that a partition delays by %i ms causes no finding', async ms => {
  const { a, b, network, instances, pass, differ } = await start();
  network.partition([instances[0].host]);
  await b.invalidate('k');
  await pass(Math.max(0, ms - 9_000));
  await differ();
  await pass(Math.min(ms, 9_000));
  network.heal();
  await pass();
  expect(a.stats()).toMatchObject({ findings: 0, entries: 0 });
});

it('each prefix and namespace has its own warning', async () => {
  const { a, warnings, pass, differ } = await start();
  for (const key of ['user:1', 'user:ann', '7:cart:1', '8:cart:1', '7:order:1']) await differ(key);
  await differ('user:1', a.namespace('admin'));
  await pass();
  expect(a.stats().findings).toBe(6);
  expect(warnings.map(line => /key (.*?) differs/.exec(line)[1])).toEqual([
    '"user:1"',
    '"7:cart:1"',
    '"7:order:1"',
    '"user:1" in the namespace "admin"',
  ]);
});

it('a value that differs on every load is named once, and hides no finding', async () => {
  const { a, warnings, pass, differ } = await start();
  let loads = 0;
  for (let read = 0; read < 6; read++) {
    await a.wrap(`k:${read % 2}`, () => loads++);
    await pass();
  }
  await differ('k:2');
  await pass();
  expect(loads).toBe(8);
  expect(a.stats().findings).toBe(1);
  expect(warnings).toEqual([
    expect.stringContaining('"k:0" differs on every load'),
    expect.stringContaining('"k:2" differs from'),
  ]);
});

it('concurrent callers get the value of their own context, on a miss and on a hit', async () => {
  const { a } = await start();
  const tenant = new AsyncLocalStorage();
  const readAll = () =>
    Promise.all(['x', 'y'].map(name => tenant.run(name, () => a.wrap('k', async () => tenant.getStore()))));
  expect([...(await readAll()), ...(await readAll())]).toEqual(['x', 'y', 'x', 'y']);
});

it("the caller gets a check's error, and the entry stays", async () => {
  const { a, pass } = await start();
  await a.wrap('k', () => 1);
  await expect(a.wrap('k', () => Promise.reject(new Error('down')))).rejects.toThrow('down');
  await pass();
  expect(a.stats()).toMatchObject({ findings: 0, entries: 1 });
});

class Row {
  id = 1;
}

it.each([
  [
    'the check of a copy that loses its class',
    { copy: structuredClone },
    async ({ a, warnings }) => {
      for (let read = 0; read < 2; read++) (await a.wrap('k', () => new Row())).id++;
      expect(warnings.splice(0)).toEqual([expect.stringContaining('"copy"')]);
    },
  ],
  [
    'a stale value',
    { ttlMs: 10, staleMs: Infinity },
    async ({ a }) => {
      await a.wrap('k', () => 1);
      vi.advanceTimersByTime(20);
      expect(await a.wrap('k', () => 2)).toBe(2);
      expect(a.stats()).toMatchObject({ loads: 2, staleHits: 1 });
    },
  ],
  ['a source that lags', { sourceLagMs: 500 }, ({ a, differ }) => a.invalidate('k').then(() => differ())],
  ['a late commit', { commitLagMs: 2_000 }, ({ a, differ }) => a.invalidate('k').then(() => differ())],
  [
    "an unfollowed transaction's old snapshot",
    { commitLagMs: 2_000 },
    async ({ a, differ }) => {
      await a.invalidate('k');
      vi.advanceTimersByTime(2_500);
      await differ();
    },
  ],
  [
    "a transaction's own view",
    {},
    async ({ a }) => {
      await a.wrap('k', () => 1);
      expect(await a.transaction(() => a.wrap('k', () => 2))).toBe(2);
    },
  ],
  [
    'an invalidation during the check',
    {},
    async ({ a }) => {
      await a.wrap('k', () => 1, { tags: ['t'] });
      const finish = await startLoad(a, 'k');
      await a.invalidateTag('t');
      await finish(2);
    },
  ],
])('%s draws no warning', async (_name, options, run) => {
  const pair = await start(options);
  vi.useFakeTimers({ toFake: ['performance'] });
  await run(pair);
  await pair.pass();
  expect(pair.a.stats().hits).toBe(1);
  expect(pair.warnings).toEqual([]);
});

it.each([
  [undefined, undefined, undefined],
  [1, 0, 0],
  [0, '1', 1_000],
  ['0.2', undefined, expect.closeTo(200, -2)],
])('verify %j of the cache and %j of the call set the share of checks', async (ofCache, verify, checks) => {
  const { a } = await start({ verify: ofCache });
  const random = new SeededRandom(1);
  vi.spyOn(Math, 'random').mockImplementation(() => random.unit());
  for (let read = 0; read <= 1_000; read++) await a.wrap('k', () => 1, { verify });
  expect(a.stats().checks).toEqual(checks);
  expect(a.stats().loads).toBe(1 + (a.stats().checks ?? 0));
});

it('verify must be a number from 0 to 1', async () => {
  const { a, instances } = await start();
  for (const verify of [-0.1, 5, NaN, true, '1%']) {
    expect(() => new GwyhCache(instances[0].node, { verify })).toThrow('from 0 to 1');
    await expect(a.wrap('k', () => 1, { verify })).rejects.toThrow('from 0 to 1');
  }
});

it.each([
  [1, false],
  [0, undefined],
  [0, structuredClone],
])('a later caller that modifies its value causes %i findings with copy: %o', async (findings, copy) => {
  const { a, pass } = await start({ copy });
  const read = () => a.wrap('k', () => [1, 2]);
  const first = await read();
  (await read()).pop();
  expect([...first, ...(await read())]).toEqual([1, 2, 1, 2]);
  await pass();
  expect(a.stats().findings).toBe(findings);
});

it('each check ends as matched, explained, wrong or uncompared', async () => {
  const { a, pass, differ } = await start();
  for (let read = 0; read < 2; read++) await a.wrap('right', () => 1);
  await differ('written');
  await a.invalidate('written');
  await differ('forgotten');
  await a.wrap('forgotten', () => 'newer');
  await a.wrap('right', () => Promise.reject(new Error('down'))).catch(() => undefined);
  await a.transaction(() => a.wrap('right', () => 2));
  for (let read = 0; read < 2; read++) await a.wrap('random', () => Symbol('id'));
  await pass();
  const results = { matchedChecks: 1, explainedChecks: 1, wrongChecks: 2, uncomparedChecks: 3 };
  expect(a.stats()).toMatchObject({ hits: 7, findings: 1, ...results });
});

it('a forgotten null is found although the new row awaits a recheck', async () => {
  const { a, pass } = await start({ commitLagMs: '16s' });
  const read = user => a.wrap('email:ann', () => user, { tags: found => (found ? ['users'] : []) });
  await read(null);
  await a.invalidateTag('users');
  await read({ id: 1 });
  await pass();
  expect(a.stats().findings).toBe(1);
});

it.each([
  [2, 1_500, 3_000, 0],
  [3, 1_500, 3_000, 1],
  [3, 800, 3_000, 0],
  [3, 1_500, 125_000, 0],
])(
  '%i batches that invalidate %i ms late, %i ms apart, cause %i findings',
  async (batches, lateMs, pauseMs, findings) => {
    const { a, b, pass, differ } = await start({ commitLagMs: 0 });
    for (let batch = 0; batch < batches; batch++) {
      for (let row = 0; row < 5; row++) await differ(`row:${row}`);
      await pass(lateMs);
      await b.clear();
      await pass(pauseMs);
    }
    expect(a.stats()).toMatchObject({ findings, explainedChecks: 5 * batches - findings });
  },
);

it('invalidations that the network keeps delaying cause no finding', async () => {
  const { a, b, network, instances, pass, differ } = await start();
  for (let write = 0; write < 4; write++) {
    network.partition([instances[0].host]);
    await b.invalidate('k');
    await differ();
    await pass(2_000);
    network.heal();
    await pass(10_000);
  }
  expect(a.stats()).toMatchObject({ findings: 0, explainedChecks: 4 });
});

class Money {
  #cents;
  constructor(cents, formatted) {
    this.#cents = cents;
    this.formatted = formatted;
  }
  toJSON() {
    return { cents: this.#cents };
  }
}

function cyclic(title) {
  const author = { posts: [] };
  author.posts.push({ author, title });
  return author;
}

async function compare(cached, loaded) {
  const { a, warnings, pass } = await start({ copy: false });
  for (const value of [cached, loaded]) await a.wrap('k', () => value);
  await pass();
  return { warnings, ...a.stats() };
}

const TOKEN = 'x9Kq2LmZ7secretT4vB8nR1';
const mapOf = fields => new Map(Object.entries(fields));

it.each([
  ['at ".author.biography"', { author: { biography: 'secret' } }, { author: { biography: 'top secret' } }],
  ['at ".comments.length"', { comments: [] }, { comments: ['secret'] }],
  ['at ".posts[0].title"', cyclic('secret'), cyclic('')],
  ['at ".added"', {}, { added: null }],
  ['at ".cents"', new Money(1n), new Money(2n)],
  ['at ".date"', { date: new Date(0) }, { date: new Date(1) }],
  ['at ".bytes"', { bytes: Buffer.from('a') }, { bytes: Buffer.from('b') }],
  ['at ".roles"', { roles: new Set(['secret']) }, { roles: new Set(['other']) }],
  ['at ".size"', mapOf({}), mapOf({ a: 1 })],
  ['at ".…', mapOf({ [TOKEN]: 1 }), mapOf({ [TOKEN]: 2 })],
  ['at ".a\\nb"', { 'a\nb': 1 }, { 'a\nb': 2 }],
  ['at "[1]"', [1, 1, 2], [1, 2, 2]],
  ['at ".total"', { rows: [1, 2], total: 1 }, { rows: [2, 1], total: 2 }],
  ['of ".rows" differ only in their order', { rows: [{ id: 1 }, { id: 2 }] }, { rows: [{ id: 2 }, { id: 1 }] }],
  ['as a whole', null, { name: 'secret' }],
])('a finding says %s, and shows no value', async (text, cached, loaded) => {
  const { warnings } = await compare(cached, loaded);
  expect(warnings).toEqual([expect.stringContaining(text)]);
  expect(warnings[0]).not.toContain('secret');
});

it.each([
  ['a field that toJSON() leaves out', [new Money(1n, '$0.01')], [new Money(1n)]],
  ['a function', { id: 1, save() {} }, { id: 1, save() {} }],
  ['a lazy relation that was read', { id: 1, __author__: {} }, { id: 1 }],
  ['the order of a Set', new Set([new Money(1, ''), 2]), new Set([2, new Money(1)])],
  ['the order of a Map', mapOf({ a: NaN, b: 2 }), mapOf({ b: 2, a: NaN })],
  ['a cycle', cyclic('a'), cyclic('a')],
])('%s is no difference', async (_name, cached, loaded) => {
  expect(await compare(cached, loaded)).toMatchObject({ warnings: [], matchedChecks: 1 });
});

it.each([
  [0.999, 'cached'],
  [1, 'loaded'],
])('with verify: %d, a followed transaction gets the %s value', async (verify, expected) => {
  const { a } = await start({ verify });
  vi.spyOn(Math, 'random').mockReturnValue(0);
  const read = () => a.wrap('k', () => 'loaded');
  await a.wrap('k', () => 'cached');
  expect([await a.transaction(read), await read()]).toEqual([expected, 'loaded']);
});

it.each([
  [null, { id: 1 }, true],
  [{ id: 1 }, null, false],
])('a finding of %j beside %j says that the cached value is null: %s', async (cached, loaded, isSaid) => {
  const { a, warnings, pass } = await start();
  for (const value of [cached, loaded]) await a.wrap('k', () => value);
  await pass();
  expect(warnings.map(line => line.includes('The cached value is null'))).toEqual([isSaid]);
});

it.each([
  [1, 'again after commitLagMs'],
  [0, 'once'],
])('there are %i findings if a difference that an old snapshot could explain is seen %s', async (findings, when) => {
  const { a, pass, differ } = await start({ commitLagMs: 2_000 });
  vi.useFakeTimers({ toFake: ['performance'] });
  await a.transaction(() => a.invalidate('k'));
  // Past the commit's recheck.
  vi.advanceTimersByTime(1_000);
  await pass(50);
  await differ();
  await pass(2_500);
  if (when !== 'once') await a.wrap('k', () => 'new secret');
  await pass();
  expect(a.stats().findings).toBe(findings);
});

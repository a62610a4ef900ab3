import { beforeEach, describe, expect, it } from 'vitest';
import { idOf, pathOf } from '../../../../lib/cache/base/invalidation.js';
import { FlushLog } from '../../../../lib/cache/bus/flush-log.js';
import { KeyWarnings } from '../../../../lib/cache/bus/key-warnings.js';
import { UncachedLog } from '../../../../lib/cache/bus/uncached-log.js';
import { recordUnshared } from '../../../../lib/cache/distribution/unshared-log.js';
import { GwyhCache, GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { partsOf, startLab, times } from '../cache-lab.js';

let cluster, clock, node, logs, warnings, keyWarnings;
/** Gets a warning's code and text. */
const logger = { warn: (code, line) => warnings.push(`${code} ${line}`) };
beforeEach(async () => {
  ({ cluster, clock, node, logs, warnings } = await startLab(1));
  keyWarnings = new KeyWarnings(clock, { logger }, 'cache');
});

describe('a flush', () => {
  let log, first, second;
  beforeEach(() => ([log, first, second] = [new FlushLog(node, 'cache'), { logger }, { logger }]));

  it('is logged once a second for each cache and reason, with its count', () => {
    log.record('gap', 1, first);
    clock.advance(999);
    log.record('gap', 2, first);
    log.record('freeze', 3, first);
    clock.advance(1);
    log.record('gap', 4, first);
    log.record('gap', 5, second);
    expect(warnings.map(line => /^GWYH_CACHE_FLUSHED GwyhCache flushed (.*\))\. \w/.exec(line)[1])).toEqual([
      '1 cache entry (reason: gap, count: 1)',
      '3 cache entries (reason: freeze, count: 1)',
      '4 cache entries (reason: gap, count: 3)',
      '5 cache entries (reason: gap, count: 3)',
    ]);
  });

  it('at the join is no warning', () => {
    log.record('join', 1, first);
    expect([logs, warnings]).toEqual([[expect.stringContaining('reason: join')], []]);
  });

  it('does not count without entries, or on a closed node', async () => {
    log.record('gap', 0, first);
    await cluster.outcome(node.close());
    log.record('gap', 1, first);
    expect([log.last, warnings]).toEqual([undefined, []]);
  });

  it.each([
    ['freeze', 9_999, 1, 5],
    ['freeze', 10_000, 2, 3],
    ['gap', 0, 1, 3],
  ])(
    'for a freeze, and one of another cache for a %s after %i ms, count %i, the last with %i entries',
    (reason, ms, count, entries) => {
      clock.advance(20_000);
      log.record('freeze', 2, first);
      clock.advance(ms);
      log.record(reason, 3, second);
      expect([log.counts.freeze, log.last.entries]).toEqual([count, entries]);
      log.record(reason, 7, second);
      expect(log.last.entries).toBe(7);
    },
  );
});

it('a partition is a warning only with partitionTtlMs, and its end is none', async () => {
  await cluster.add(2);
  void [new GwyhCache(node, { partitionTtlMs: 500 }), new GwyhKeyvStore(node)];
  cluster.isolate(node);
  await cluster.pass(30_000, 1_000);
  clock.heal();
  await cluster.pass(60_000, 1_000);
  const lines = [warnings, logs].map(list => list.filter(line => line.includes('state "partitioned"')));
  expect(lines).toEqual([
    [expect.stringMatching(/^GwyhCache .*"shop".* 500 ms .* If this lasts.*GWYH_CACHE_PARTITIONED/)],
    [
      expect.stringMatching(/^GwyhKeyvStore may miss invalidations.*"shop"/),
      expect.stringMatching(/^GwyhCache no longer waits/),
      expect.stringMatching(/^GwyhKeyvStore no longer waits/),
    ],
  ]);
});

const warn = (key, code = 'CODE') => keyWarnings.warn(code, { id: idOf('', key) }, 'is odd.');

describe('a warning about a key', () => {
  it('is logged once an hour for each code and prefix', () => {
    warn('user:1');
    clock.advance(3_599_999);
    warn('user:2');
    warn('user:3', 'OTHER');
    clock.advance(1);
    warn('user:4');
    expect(warnings.map(line => /\d/.exec(line)[0])).toEqual(['1', '3', '4']);
  });

  it('is logged for at most 50 prefixes', () => {
    times(51, i => warn('x'.repeat(i + 1)));
    expect(warnings).toHaveLength(50);
  });

  it('names nested namespaces, and the key in place of its hash', () => {
    keyWarnings.warn('CODE', { id: idOf(['a', 'b'].reduce(pathOf, ''), 'k') }, 'is odd.');
    keyWarnings.warn('CODE', { id: '#hash', key: 'long' }, 'is odd.');
    expect(warnings).toEqual([
      'CODE The value of the cache key "k" in the namespace "a > b" is odd.',
      'CODE The value of the cache key "long" is odd.',
    ]);
  });
});

describe('values that are not kept', () => {
  let totals, log;
  beforeEach(() => (log = new UncachedLog((totals = {}), keyWarnings)));
  const overtake = count => times(count, () => log.recordUnstored('inner-overtaken', { id: '/k' }));

  it.each([
    ['another key is stored', 1, () => log.recordStored('/other')],
    ['the key is stored', 0, () => log.recordStored('/k')],
    ['9,998 other keys have streaks', 1, () => times(9_998, id => log.recordUnstored('undefined', { id }))],
    ['9,999 other keys have streaks', 0, () => times(9_999, id => log.recordUnstored('undefined', { id }))],
  ])('20 times, while %s, draw %i warnings', (_, count, act) => {
    overtake(19);
    act();
    overtake(1);
    expect([warnings.length, totals['inner-overtaken']]).toEqual([count, 20]);
  });

  it('draw one warning for each reason', () => {
    for (const reason of ['size', 'single-use', 'size']) log.recordUnstored(reason, { id: '/k' });
    expect(warnings.map(line => /^GWYH_CACHE_NOT_CACHED .*\(reason: (.*?)\)/.exec(line)[1])).toEqual([
      'size',
      'single-use',
    ]);
  });

  it('draw a warning from the 100th unrelated drop on, unless it is intended', () => {
    times(100, () => log.recordDropped('inherited', '/k'));
    times(99, () => log.recordDropped('unknown-tags', '/early'));
    log.recordDropped('unknown-tags', '/k');
    expect(totals).toEqual({ inherited: 100, 'unknown-tags': 100 });
    expect(warnings).toEqual([
      expect.stringMatching(/^GWYH_CACHE_NOT_CACHED .*"k" is dropped .*unknown-tags\)\. Return null/),
    ]);
  });

  it('for other replicas are counted, and explained if they need a remedy', () => {
    const client = { bus: { totals: { cache: { unshared: totals } } }, keyWarnings };
    for (const reason of ['home', 'home', 'size']) recordUnshared(client, reason, { id: '/k' });
    recordUnshared(client, 'class', { id: '/k' }, 'It has a Date.');
    expect(totals).toEqual({ home: 2, size: 1, class: 1 });
    expect(warnings).toEqual([
      expect.stringMatching(/NOT_DISTRIBUTED .*reason: size.*false"\.$/),
      expect.stringMatching(/class\)\. It has a Date\.$/),
    ]);
  });
});

async function cacheWith(hits) {
  const cache = new GwyhCache(node);
  for (let i = 0; i <= hits; i++) await cache.wrap('k', () => 1);
  return partsOf(cache);
}

describe('the totals of a node', () => {
  it('add up the open and closed caches of one type, except those that are named', async () => {
    const [a, b, closed, alsoClosed] = await Promise.all([1, 2, 4, 8].map(cacheWith));
    const store = new GwyhKeyvStore(node);
    await store.set('k', 1).then(() => store.get('k'));
    for (const each of [closed, alsoClosed]) each.close();
    const hitsWithout = except => a.client.bus.totals.cache.stats(except)?.hits;
    expect([[], [a], [closed, closed], [a, b]].map(hitsWithout)).toEqual([15, 14, 11, undefined]);
  });

  it('have a status with the age of the last flush, and without empty tables', async () => {
    const cache = await cacheWith(0);
    const { bus } = cache.client;
    cache.flush('gap');
    bus.totals.cache.unshared.home = 2;
    clock.advance(40);
    expect(bus.status()).toMatchObject([
      {
        state: 'current',
        uncached: undefined,
        unshared: { home: 2 },
        lastFlush: { reason: 'gap', entries: 1, agoMs: 40 },
      },
    ]);
  });
});

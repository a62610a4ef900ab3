import { beforeEach, describe, expect, it } from 'vitest';
import { idOf, pathOf } from '../../../../lib/cache/base/invalidation.js';
import { FlushLog } from '../../../../lib/cache/bus/flush-log.js';
import { KeyWarnings } from '../../../../lib/cache/bus/key-warnings.js';
import { logPartitions } from '../../../../lib/cache/bus/partition-log.js';
import { Totals } from '../../../../lib/cache/bus/totals.js';
import { UncachedLog } from '../../../../lib/cache/bus/uncached-log.js';
import { UnsharedLog } from '../../../../lib/cache/distribution/unshared-log.js';
import { scriptNode, times } from '../scripted-node.js';

let node, clock, logger, logs, warnings, published, raise, keyWarnings;
beforeEach(() => {
  ({ node, clock, logger, logs, warnings, published, raise } = scriptNode());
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
    expect(published).toHaveLength(5);
    expect(published[1]).toEqual({ subject: 'flush', cache: 'GwyhCache', reason: 'gap', entries: 2 });
  });

  it('at the join is no warning', () => {
    log.record('join', 1, first);
    expect([logs, warnings]).toEqual([[expect.stringContaining('reason: join')], []]);
  });

  it('does not count without entries, or on a closed node', () => {
    log.record('gap', 0, first);
    node.isClosed = true;
    log.record('gap', 1, first);
    expect([log.last, warnings, published]).toEqual([undefined, [], []]);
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

it('a partition is a warning only with partitionTtlMs, and its end is none', () => {
  logPartitions(node, 'cache', { logger, partitionTtlMs: 500 });
  const stop = logPartitions(node, 'keyv', { logger, partitionTtlMs: Infinity });
  raise('partition', 'A is down.');
  stop();
  raise('partition', undefined);
  expect(warnings).toEqual([
    expect.stringMatching(/^GWYH_CACHE_PARTITIONED GwyhCache .* 500 ms .*A is down\. This is expected/),
  ]);
  expect(logs).toEqual([
    expect.stringMatching(/^GwyhKeyvStore is partitioned.*A is down\.$/),
    expect.stringMatching(/^GwyhCache is no longer partitioned/),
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
    const unshared = new UnsharedLog(totals, keyWarnings);
    for (const reason of ['home', 'home', 'size']) unshared.record(reason, { id: '/k' });
    unshared.record('class', { id: '/k' }, 'It has a Date.');
    expect(totals).toEqual({ home: 2, size: 1, class: 1 });
    expect(warnings).toEqual([
      expect.stringMatching(/NOT_DISTRIBUTED .*reason: size.*false"\.$/),
      expect.stringMatching(/class\)\. It has a Date\.$/),
    ]);
  });
});

const cacheOf = (topic, hits) => ({ topic, stats: () => ({ hits }) });

describe('the totals of a node', () => {
  it('add up the open and closed caches of one type, except those that are named', () => {
    const [a, b, closed] = [1, 2, 4].map(hits => cacheOf('cache', hits));
    const totals = new Totals(node, 'cache', new Set([a, b, cacheOf('keyv', 100)]));
    for (const each of [closed, cacheOf('cache', 8)]) totals.addClosed(each);
    expect([[], [a], [closed, closed], [a, b]].map(except => totals.stats(except)?.hits)).toEqual([
      15,
      14,
      11,
      undefined,
    ]);
  });

  it('have a status with the age of the last flush, and without empty tables', () => {
    const totals = new Totals(node, 'cache', new Set([cacheOf('cache', 1)]));
    clock.advance(500);
    totals.flushes.record('gap', 3, { logger });
    totals.unshared.home = 2;
    clock.advance(40);
    expect(totals.status({ state: 'behind' })).toMatchObject({
      state: 'behind',
      uncached: undefined,
      unshared: { home: 2 },
      lastFlush: { reason: 'gap', entries: 3, agoMs: 40 },
    });
    expect(new Totals(node, 'keyv', new Set()).status({})).toBeUndefined();
  });
});

import { describe, expect, it } from 'vitest';
import { seedsUpTo } from '../../support/seeds.js';
import { runOptionsWorkload } from '../cache/options-workload.js';
import { CACHES, runRandomWorkload } from '../cache/random-workload.js';
import { DistributingReplicas } from '../cache/replicas.js';
import { runTransactionsWorkload } from '../cache/transactions-workload.js';
import { runUnfollowedWorkload } from '../cache/unfollowed-workload.js';

describe.each(Object.keys(CACHES))('%s', name => {
  it.each(seedsUpTo(1))('has no stale entry on waking, or 15 s after the network heals, seed %i', async seed => {
    const { stale, checked, reads, loads, needlessFlushes } = await runRandomWorkload(seed, CACHES[name]);
    expect(checked).toBeGreaterThan(0);
    expect(stale).toEqual([]);
    expect(needlessFlushes).toEqual([]);
    expect(loads).toBeLessThan(reads);
  });
});

it.each(seedsUpTo(1))('no option of GwyhCache serves an invalidated value, seed %i', async seed => {
  const { invalid, served, freezes, stats } = await runOptionsWorkload(seed);
  const { staleHits, loadTimeouts, evictions, discardedLoads, flushes } = stats;
  expect(Math.min(served, staleHits, loadTimeouts, evictions, discardedLoads, flushes)).toBeGreaterThan(0);
  expect(invalid).toEqual([]);
  expect(flushes).toBeLessThanOrEqual(freezes);
  expect(stats.loads).toBeLessThanOrEqual(stats.misses + staleHits);
});

it.each(seedsUpTo(1))('writes, transactions and nested loads get the right rows, seed %i', async seed => {
  const { faults, commits, stats } = await runTransactionsWorkload(seed);
  expect(faults).toEqual([]);
  expect(Math.min(commits, stats.hits, stats.discardedLoads)).toBeGreaterThan(20);
  expect(stats.loads).toBeLessThanOrEqual(stats.misses + stats.staleHits);
  expect(stats.flushes).toBe(0);
});

it.each(seedsUpTo(1))('unfollowed transactions leave no wrong row for long, seed %i', async seed => {
  const { faults, commits, stats } = await runUnfollowedWorkload(seed);
  expect(faults).toEqual([]);
  expect(commits).toBeGreaterThan(40);
  expect(stats.hits).toBeGreaterThan(3 * stats.loads);
});

// More seeds would not fit the release check's time.
describe.each(seedsUpTo(1))('with distribute, seed %i', seed => {
  it('no entry is stale on waking, or 15 s after the network heals', async () => {
    const replicas = new DistributingReplicas(seed);
    const { stale, checked, needlessFlushes } = await runRandomWorkload(seed, CACHES.GwyhCache, replicas);
    expect(stale).toEqual([]);
    expect(needlessFlushes).toEqual([]);
    expect(Math.min(checked, replicas.total('fetches'))).toBeGreaterThan(0);
  });

  it.each([
    ['no option serves an invalidated value', runOptionsWorkload, {}, true],
    [
      'transactions and nested loads get the right rows',
      runTransactionsWorkload,
      { commitLagMs: seed % 4 < 2 ? 0 : '16s' },
      true,
    ],
    // Two releases in one process would both enclose Nest's handlers.
    ['unfollowed transactions leave no wrong row for long', runUnfollowedWorkload, {}, false],
  ])('%s', async (_title, run, options, allowsOld) => {
    const replicas = new DistributingReplicas(seed, { allowsOld });
    const { invalid, faults } = await run(seed, options, replicas);
    expect(invalid ?? faults).toEqual([]);
    expect(replicas.total('findings')).toBe(0);
    expect(replicas.total('fetches')).toBeGreaterThan(0);
  });
});

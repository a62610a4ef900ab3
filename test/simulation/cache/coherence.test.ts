import { afterEach, describe, expect, it, vi } from 'vitest';
import { InvalidationBus } from '../../../lib/cache/invalidation-bus.js';
import { LoadingCache } from '../../../lib/cache/loading-cache.js';
import { OpenFills } from '../../../lib/cache/open-fills.js';
import { seedsUpTo } from '../delivery/seeds.js';
import { CACHES, runRandomWorkload } from './random-workload.js';

afterEach(() => vi.restoreAllMocks());

describe.each([
  ['GwyhCache', LoadingCache, 'isCurrent', true],
  ['GwyhKeyvStore', OpenFills, 'overtake', undefined],
])('%s', (name, ...raceGuard) => {
  it.each(seedsUpTo(3))('has no stale entry 15 s after the network heals, seed %i', async seed => {
    const { stale, checked } = await runRandomWorkload(seed, CACHES[name]);
    expect(checked).toBeGreaterThan(0);
    expect(stale).toEqual([]);
  });

  it.each([
    ['race guard', ...raceGuard],
    ['flush', InvalidationBus, 'flush', undefined],
  ])('has stale entries without the %s', async (_name, owner, method, result) => {
    vi.spyOn(owner.prototype, method).mockReturnValue(result);
    let stale = [];
    for (let seed = 1; seed <= 5 && stale.length === 0; seed++)
      ({ stale } = await runRandomWorkload(seed, CACHES[name]));
    expect(stale).not.toEqual([]);
  });
});

// Shows that the property test notices when a mechanism is missing.
import { afterEach, describe, expect, it, vi } from 'vitest';
import { BusClient } from '../../../lib/cache/bus-client.js';
import { InvalidationBus } from '../../../lib/cache/invalidation-bus.js';
import { LoadingCache } from '../../../lib/cache/loading-cache.js';
import { OpenFills } from '../../../lib/cache/open-fills.js';
import { RecentChanges } from '../../../lib/cache/recent-changes.js';
import { CACHES, runRandomWorkload } from './random-workload.js';

afterEach(() => vi.restoreAllMocks());

const FLUSH = ['flush on `missed`', InvalidationBus, 'flush', undefined];
const THAW = ['flush after a freeze', BusClient, 'flushIfThawed', undefined];

describe.each([
  ['GwyhCache', [['race guard', LoadingCache, 'isCurrent', true], FLUSH, THAW]],
  ['GwyhKeyvStore', [['race guard', OpenFills, 'overtake', undefined], FLUSH]],
  ['GwyhKeyvStore in front of a shared store', [['rechecks', RecentChanges, 'recheckAt', Infinity]]],
])('%s', (name, mechanisms) => {
  it.each(mechanisms)('has stale entries without the %s', async (_name, owner, method, result) => {
    vi.spyOn(owner.prototype, method).mockReturnValue(result);
    let stale = [];
    for (let seed = 1; seed <= 5 && stale.length === 0; seed++)
      ({ stale } = await runRandomWorkload(seed, CACHES[name]));
    expect(stale).not.toEqual([]);
  });
});

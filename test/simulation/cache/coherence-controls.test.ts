// Shows that the property test notices when a mechanism is missing.
import { afterEach, describe, expect, it, vi } from 'vitest';
import { BusClient } from '../../../lib/cache/bus/bus-client.js';
import { InvalidationBus } from '../../../lib/cache/bus/invalidation-bus.js';
import { LoadingCache } from '../../../lib/cache/api/loading-cache.js';
import { RecentChanges } from '../../../lib/cache/keyv/recent-changes.js';
import { RecentInvalidations } from '../../../lib/cache/entries/recent-invalidations.js';
import { SharedLoads } from '../../../lib/cache/loading/shared-loads.js';
import { Dependencies } from '../../../lib/cache/entries/dependencies.js';
import { EntryStore } from '../../../lib/cache/entries/entry-store.js';
import { Transaction } from '../../../lib/cache/writing/transaction.js';
import { Writer } from '../../../lib/cache/writing/writer.js';
import { runOptionsWorkload } from './options-workload.js';
import { CACHES, runRandomWorkload } from './random-workload.js';
import { runTransactionsWorkload } from './transactions-workload.js';
import { runUnfollowedWorkload } from './unfollowed-workload.js';
import { HandlerChanges } from '../../../lib/cache/writing/handler-changes.js';
import { CommitRechecks } from '../../../lib/cache/entries/rechecks.js';
import { Validity } from '../../../lib/cache/distribution/validity.js';
import { runOvertakingWorkload } from './overtaking-workload.js';
import { DistributingReplicas } from './replicas.js';

afterEach(() => vi.restoreAllMocks());

const FLUSH = ['flush on `missed`', InvalidationBus, 'flush', undefined];
const THAW = ['flush after a freeze', BusClient, 'flushIfThawed', undefined];

describe.each([
  ['GwyhCache', [['race guard', SharedLoads, 'isCurrent', true], FLUSH, THAW]],
  ['GwyhKeyvStore', [['race guard', RecentChanges, 'overtakes', false], FLUSH]],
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

const { apply } = LoadingCache.prototype;

/** Treats an invalidation as the end of the TTL, as caches with a grace period do. */
function expireOnly(invalidation) {
  const { table } = this.entries;
  const slots = invalidation.kind === 'all' ? [...table.ids('key')] : table.idsWithTag(invalidation.id);
  const entries = slots.map(slot => [slot, table.peek(slot)]);
  apply.call(this, invalidation);
  for (const [slot, entry] of entries) table.set(slot, { ...entry, freshUntil: performance.now() });
}

it.each([
  ['dropping stale values', LoadingCache, 'apply', expireOnly],
  ['the race guard', SharedLoads, 'isCurrent', () => true],
  ['the check of computed tags', RecentInvalidations, 'hasTagSince', () => false],
  ['the check for readers that join a load', SharedLoads, 'join', load => load.outcome],
  ['the rule for a lagging source', RecentInvalidations, 'trustedUntil', () => Infinity],
  ['the flush after a freeze', BusClient, 'flushIfThawed', () => undefined],
])('the options of GwyhCache serve an invalidated value without %s', async (_name, owner, method, replacement) => {
  vi.spyOn(owner.prototype, method).mockImplementation(replacement);
  expect((await runOptionsWorkload(1)).invalid).not.toEqual([]);
});

it.each([
  ["a write method's own loads", Writer, 'write', (_invalidations, method) => method()],
  ['transactions', Writer, 'transaction', work => work()],
  ['the check at the commit', EntryStore, 'isStillValid', () => true],
  ['inherited tags', Dependencies, 'add', () => undefined],
  ['the check for writers that join a load', SharedLoads, 'share', outcome => outcome],
])('an application gets wrong rows without %s', async (_name, owner, method, replacement) => {
  vi.spyOn(owner.prototype, method).mockImplementation(replacement);
  expect((await runTransactionsWorkload(1)).faults).not.toEqual([]);
});

it("an application without rechecks gets wrong rows without a transaction's own loads", async () => {
  const options = { commitLagMs: 0 };
  // Otherwise, a short transaction would not hit what was loaded since its invalidation anyway.
  vi.spyOn(RecentInvalidations.prototype, 'mayBeUncommitted').mockReturnValue(false);
  expect((await runTransactionsWorkload(1, options)).faults).toEqual([]);
  vi.spyOn(Transaction.prototype, 'covers').mockReturnValue(false);
  expect((await runTransactionsWorkload(1, options)).faults).not.toEqual([]);
});

it.each([
  ["the repeat at a handler's end", HandlerChanges, 'repeatAfterWait', undefined],
  ['the repeat of a slow handler', HandlerChanges, 'becomeSlow', undefined],
  ["a handler's own loads", HandlerChanges, 'covers', false],
  ['rechecks', CommitRechecks, 'recheckAt', Infinity],
])('unfollowed transactions leave wrong rows without %s', async (_name, owner, method, result) => {
  vi.spyOn(owner.prototype, method).mockReturnValue(result);
  expect((await runUnfollowedWorkload(1)).faults).not.toEqual([]);
});

it.each([
  ['network faults', (seed, replicas) => runRandomWorkload(seed, CACHES.GwyhCache, replicas)],
  ['random options', (seed, replicas) => runOptionsWorkload(seed, {}, replicas)],
  ['transactions', (seed, replicas) => runTransactionsWorkload(seed, {}, replicas)],
  ['unfollowed transactions', (seed, replicas) => runUnfollowedWorkload(seed, {}, replicas)],
  ['messages', (seed, replicas) => runOvertakingWorkload(seed, 6, { loss: 0.1, haveAllCaches: true, replicas })],
])('distribute serves old values without the age rule, in the workload with %s', async (_name, run) => {
  vi.spyOn(Validity.prototype, 'earliestStart').mockReturnValue(-Infinity);
  vi.spyOn(Validity.prototype, 'judge').mockReturnValue({
    expiresAt: Infinity,
    trustedUntil: Infinity,
    recheckAt: Infinity,
  });
  let old = [];
  for (let seed = 1; seed <= 5 && old.length === 0; seed++) {
    const { stale, invalid, faults } = await run(seed, new DistributingReplicas(seed, { allowsOld: false }));
    old = stale ?? invalid ?? faults;
  }
  expect(old).not.toEqual([]);
});

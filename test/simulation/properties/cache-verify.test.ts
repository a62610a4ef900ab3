import { afterEach, expect, it, vi } from 'vitest';
import { CheckLog } from '../../../lib/cache/verify/check-log.js';
import { Verifier } from '../../../lib/cache/verify/verifier.js';
import { Writer } from '../../../lib/cache/writing/writer.js';
import { seedsUpTo } from '../../support/seeds.js';
import { runOptionsWorkload } from '../cache/options-workload.js';
import { CACHES, runRandomWorkload } from '../cache/random-workload.js';
import { runTransactionsWorkload } from '../cache/transactions-workload.js';
import { runUnfollowedWorkload } from '../cache/unfollowed-workload.js';

afterEach(() => vi.clearAllMocks().restoreAllMocks());

const WORKLOADS = {
  'network faults': (seed, options) =>
    runRandomWorkload(seed, (node, shared) => CACHES.GwyhCache(node, shared, options)),
  'random options': runOptionsWorkload,
  transactions: runTransactionsWorkload,
  'unfollowed transactions': runUnfollowedWorkload,
};

/**
 * Returns all reported keys, which the warnings' throttle would hide. A node cannot know of a writer that has been cut off
 * since its start, so it rightly reports the entries which that writer leaves stale. Those are left out.
 */
async function verify(name, seed, options = {}) {
  const reports = [];
  for (const method of ['reportFinding', 'reportUnstable'])
    vi.spyOn(CheckLog.prototype, method).mockImplementation(function ({ key }) {
      reports.push({ key, nodeId: this.parts.node.id });
    });
  const { stale, invalid, faults, writesOfStrangers } = await WORKLOADS[name](seed, {
    verify: 1,
    logger: { warn() {} },
    ...options,
  });
  const keys = reports.filter(({ key, nodeId }) => !writesOfStrangers?.has(`${nodeId} ${key}`)).map(({ key }) => key);
  return { keys, faults: stale ?? invalid ?? faults };
}

const cases = seedsUpTo(1).flatMap(seed => Object.keys(WORKLOADS).map(name => [name, seed]));

it.each(cases)('verify reports nothing about right code with %s, seed %i', async (name, seed) => {
  const check = vi.spyOn(Verifier.prototype, 'check');
  expect(await verify(name, seed)).toEqual({ keys: [], faults: [] });
  expect(check.mock.calls.length).toBeGreaterThan(0);
});

const { invalidate } = Writer.prototype;

// With random options, the caches are cleared several times a second, which explains any difference.
it.each([
  ['network faults', /[13579]$/],
  ['transactions', /[37]$/],
  ['unfollowed transactions', /3$/],
])('verify reports a removed invalidation with %s', async (name, removed) => {
  vi.spyOn(Writer.prototype, 'invalidate').mockImplementation(async function (invalidation, settings) {
    if (!removed.test(invalidation.id)) await invalidate.call(this, invalidation, settings);
  });
  // A wrong entry that expires after a crash is no longer there to be found.
  const { keys } = await verify(name, 1, { crashTtlMs: Infinity });
  expect(keys).toContainEqual(expect.stringMatching(removed));
});

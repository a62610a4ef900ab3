import { afterEach, expect, it, vi } from 'vitest';
import { Verifier } from '../../../lib/cache/loading/verifier.js';
import { Writer } from '../../../lib/cache/loading/writer.js';
import { seedsUpTo } from '../../support/seeds.js';
import { runOptionsWorkload } from './options-workload.js';
import { CACHES, runRandomWorkload } from './random-workload.js';
import { runTransactionsWorkload } from './transactions-workload.js';
import { runUnfollowedWorkload } from './unfollowed-workload.js';

afterEach(() => vi.restoreAllMocks());

const WORKLOADS = {
  'network faults': (seed, options) =>
    runRandomWorkload(seed, (node, shared) => CACHES.GwyhCache(node, shared, options)),
  'random options': runOptionsWorkload,
  transactions: runTransactionsWorkload,
  'unfollowed transactions': runUnfollowedWorkload,
};

async function verify(name, seed) {
  const reports = [];
  const logger = { warn: line => line.includes(' differs ') && reports.push(line) };
  const { stale, invalid, faults } = await WORKLOADS[name](seed, { verify: 1, logger });
  return { reports, faults: stale ?? invalid ?? faults };
}

const cases = seedsUpTo(1).flatMap(seed => Object.keys(WORKLOADS).map(name => [name, seed]));

it.each(cases)('verify reports nothing about right code with %s, seed %i', async (name, seed) => {
  const check = vi.spyOn(Verifier.prototype, 'check');
  expect(await verify(name, seed)).toEqual({ reports: [], faults: [] });
  expect(check.mock.calls.length).toBeGreaterThan(0);
  check.mockClear();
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
  const { reports } = await verify(name, 1);
  const keys = reports.flatMap(line => /"(.*?)" differs from/.exec(line)?.[1] ?? []);
  expect(keys).toContainEqual(expect.stringMatching(removed));
});

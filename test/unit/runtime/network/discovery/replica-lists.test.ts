import { expect, it } from 'vitest';
import { ReplicaLists } from '../../../../../lib/runtime/network/discovery/replica-lists.js';

/** A letter is an IPv4 host, and a capital one an IPv6 host. */
const endpointOf = (host, port = 1) => ({
  address: host < 'a' ? `fd00::${host}` : `10.0.0.${host.charCodeAt(0)}`,
  port,
});

/** The seed gives these answers, `gapMs` apart from 100 s on. With `isRunning`, host `a` is a live member. */
function after(answers, { gapMs = 10_000, isRunning = false, knownSince = 0, port = 1 } = {}) {
  const lists = new ReplicaLists(['seed']);
  const member = { endpoint: endpointOf('a', port), knownSince };
  for (const [i, answer] of answers.split(' ').entries()) {
    lists.record(
      'seed',
      [...answer].map(host => endpointOf(host)),
      () => (isRunning ? [member] : []),
      100_000 + i * gapMs,
    );
  }
  return lists.listingOf(member);
}

it.each([
  ['a fixed seed says nothing', 'a a', {}, 'unknown'],
  ['nor does one with an address of each family', 'bB', {}, 'unknown'],
  ['a member in a list is listed', 'ab', {}, 'listed'],
  ['so is one whose seed has moved to it', 'b a', {}, 'listed'],
  ['another was never listed', 'bc', {}, 'never listed'],
  ['a shorter list has dropped it', 'abc bc', {}, 'dropped'],
  ['also a worker on another port of its host', 'abc bc', { port: 2 }, 'dropped'],
  ['but not a later user of its address', 'abc bc', { knownSince: 110_000 }, 'never listed'],
  ['a list of equal length may be a sample', 'ab bc', {}, 'omitted'],
  ['so may a shorter one in which an address returns', 'bcd abc ad bc', {}, 'omitted'],
  ['seven answers do not confirm an omission', `ab${' bc'.repeat(7)}`, {}, 'omitted'],
  ['eight do', `ab${' bc'.repeat(8)}`, {}, 'dropped'],
  ['unless they come too quickly', `ab${' bc'.repeat(8)}`, { gapMs: 8_999 }, 'omitted'],
  ['or another address returns meanwhile', `ab bc bd${' bc'.repeat(7)}`, {}, 'omitted'],
  ['a later answer does not undo a confirmation', `${'abc '.repeat(8)}bc`, {}, 'dropped'],
  ['a dropped member may run for 49 s', 'abc bc bc', { isRunning: true, gapMs: 49_999 }, 'dropped'],
  ['one that runs for 50 s discredits the list', 'abc bc bc', { isRunning: true, gapMs: 50_000 }, 'unknown'],
  ['so does an old member that is listed again', 'abc bc abc bc', { isRunning: true }, 'unknown'],
  ['but not a new one', 'abc bc abc bc', { isRunning: true, knownSince: 80_000 }, 'dropped'],
])('what the answers for a seed say of a member: %s', (_, answers, options, listing) => {
  expect(after(answers, options)).toBe(listing);
});

it('several seeds are as recent as the oldest, and fixed ones confirm nothing', () => {
  const lists = new ReplicaLists(['fixed', 'x', 'y']);
  const record = (seed, hosts, now) =>
    lists.record(
      seed,
      [...hosts].map(host => endpointOf(host)),
      () => [],
      now,
    );
  record('fixed', 'a', 1);
  record('x', 'bc', 2);
  record('y', 'de', 3);
  record('x', 'b', 4);
  record('y', 'd', 5);
  record('other', 'f', 6);
  expect([lists.answeredAt, lists.confirmedUntil, lists.endpoints]).toEqual([
    1,
    4,
    [...'abd'].map(host => endpointOf(host)),
  ]);
  expect(lists.listingOf({ endpoint: endpointOf('a'), knownSince: 0 })).toBe('unknown');
});

import { expect, it } from 'vitest';
import { findHideable, ratesBetween, summarize } from '../../../lib/overview/index.js';

/** A replica of `billing` that has counted these rows in ten seconds. */
function replica(id, rows, avoided = []) {
  const idle = { kind: 'event', direction: 'handled', pattern: 'pay', count: 1_000, errors: 0, open: 0, backlog: 0 };
  const first = { uptimeMs: 0, statistics: { patterns: [], avoided: [] } };
  const status = { uptimeMs: 10_000, statistics: { patterns: rows.map(row => ({ ...idle, ...row })), avoided } };
  const member = { id, address: id, zone: 'a', tags: {}, state: 'up', service: 'billing' };
  return { member, status, rates: ratesBetween(first, status), advertised: [] };
}

const serviceOf = (...replicas) => summarize(replicas).services[0];

const failingOf = (...replicas) =>
  serviceOf(...replicas).replicas.flatMap(({ id, problem }) => (problem?.text === 'failing' ? id : []));

it.each([
  [[215, 216], []],
  [
    [499, 501],
    ['0', '1'],
  ],
  [
    [10, 10, 10, 20, 51, 60],
    ['4', '5'],
  ],
  [
    [50, 50, 50, 199, 201],
    ['3', '4'],
  ],
  [[100, 600], ['1']],
])('of replicas with %j errors in 1,000 events, %j are failing', (errors, failing) => {
  expect(failingOf(...errors.map((count, i) => replica(String(i), [{ errors: count }])))).toEqual(failing);
});

it.each([
  [215, 216, ['a', 'b']],
  [216, 215, ['a', 'b']],
  [215, 60, ['a']],
  // Callers also count timeouts, which the replica does not.
  [1, 1, ['a']],
])('if callers avoid a replica with %i errors, and another has %i, %j are failing', (a, b, failing) => {
  const avoided = [{ id: 'a', reason: 'failing' }];
  expect(failingOf(replica('a', [{ errors: a }]), replica('b', [{ errors: b }], avoided))).toEqual(failing);
});

it('a pattern shows the newest error of its replicas', () => {
  const failed = (id, ageMs) =>
    replica(id, [{ lastError: { name: 'Error', message: id, eventId: `${id}:g1`, ageMs } }]);
  const [{ lastError }] = serviceOf(failed('a', 900), failed('b', 20), replica('c', [{}]), failed('d', 300)).patterns;
  expect(lastError).toEqual({ name: 'Error', message: 'b', eventId: 'b:g1', ageMs: 20, replica: 'b' });
});

it('the patterns of the cache and the adapters are internal', () => {
  const internal = ['channel:gwyh.cache', 'channel:gwyh:io:socket.io', 'gwyh:socket.io:senders'];
  const rows = [...internal, 'channel:prices', 'gwyhish', 'my.gwyh:a'].map(pattern => ({ pattern }));
  const { patterns } = serviceOf(replica('a', rows));
  expect(patterns.flatMap(({ pattern, isInternal }) => (isInternal ? pattern : [])).sort()).toEqual(internal);
});

it.each([
  ['every replica handles', { count: 300 }, 30],
  ['every replica but its sender handles', { count: 200 }, 30],
  ['waits for its handlers', { count: 200, backlog: 100 }, 20],
  ['fails on every replica', { count: 300, errors: 300 }, 0],
])('an event that %s counts once in the workload', (_, handled, finishedPerSecond) => {
  const rows = [handled, { direction: 'sent', count: 100, broadcasts: 100 }];
  const { workload } = serviceOf(...['a', 'b', 'c'].map(id => replica(id, rows)));
  expect(workload).toMatchObject({ emittedPerSecond: 30, finishedPerSecond });
});

/** Two replicas that emit each pattern to each other. */
function emitting(...rows) {
  const sent = rows.map(({ pattern, count }) => ({ pattern, count, direction: 'sent', broadcasts: count }));
  return ['a', 'b'].map(id => replica(id, [...rows, ...sent]));
}

it('a hidden pattern counts in no figure', () => {
  const own = { pattern: 'cache.invalidate', count: 30, errors: 3, latency: { buckets: [30], sumMs: 3 } };
  const members = emitting(own, { pattern: 'channel:gwyh.cache', count: 65 });
  const { flows, services } = summarize(members, findHideable(members));
  expect(flows).toMatchObject([{ patterns: ['cache.invalidate'], figures: { perSecond: 6 }, isFailing: true }]);
  expect(summarize(emitting(own))).toEqual(expect.objectContaining({ flows, services }));
  expect(summarize(members).flows[0].figures.perSecond).toBe(19);
});

it('an internal pattern that fails on one replica is not hidden', () => {
  const members = [0, 1].map(errors =>
    replica(`r${errors}`, [{ pattern: 'gwyh:a', errors }, { pattern: 'gwyh:b' }, {}]),
  );
  expect([...findHideable(members)]).toEqual(['gwyh:b']);
});

it('the problem of a hidden pattern is still shown', () => {
  const members = [replica('a', [{ pattern: 'gwyh:a', stuck: 1 }])];
  const [{ patterns, problems }] = summarize(members, findHideable(members)).services;
  expect([patterns, problems]).toEqual([[], [{ level: 'fail', text: 'stuck handler for gwyh:a' }]]);
});

it('a stuck request handler is a problem of its service', () => {
  const [{ problems }] = summarize([replica('a', [{ kind: 'request', stuck: 2 }])]).services;
  expect(problems).toEqual([{ level: 'fail', text: 'stuck handler for pay' }]);
});

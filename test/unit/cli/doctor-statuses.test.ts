import { describe, expect, it } from 'vitest';
import { checkStatuses } from '../../../lib/cli/doctor/status-checks.js';

const MIB = 2 ** 20;

/** The answer of a healthy member whose id and address are the name. */
function report(name, status = {}, { zone = 'east', skewMs = { min: -1, max: 1 } } = {}) {
  const settings = { timeLockMs: 60_000, ...status.settings };
  return {
    member: { id: name, address: name, zone },
    answer: 'ok',
    advertised: [],
    skewMs,
    status: {
      keyFingerprints: ['k1'],
      links: [],
      metrics: {},
      instance: { libraryVersion: '0.17.0' },
      statistics: { patterns: [] },
      uptimeMs: 1_000,
      ...status,
      settings,
    },
  };
}

const reportsOf = statuses => statuses.map((status, i) => report('abc'[i], status));
const linesOf = (check, reports) =>
  checkStatuses(reports)
    .filter(finding => finding.check === check)
    .map(({ level, message }) => `${level}: ${message}`);

it.each([
  [{ libraryVersion: '0.16.0' }, false],
  [{ libraryVersion: '0.100.0' }, false],
  [{ libraryVersion: '1.0.0-rc.1' }, false],
  [{ libraryVersion: '0.15.9' }, true],
  [{ libraryVersion: '0.9.1' }, true],
  [undefined, true],
])('a member with the instance %j is named as too old: %s', (instance, isOld) => {
  const status = isOld ? { instance, statistics: undefined } : { instance };
  const failure = 'fail: Older than nestjs-gwyh 0.16.0, so messages can be lost: b.';
  expect(linesOf('versions', reportsOf([{}, status]))).toEqual(isOld ? [failure] : []);
});

it('members without a status are named, and nothing is compared', () => {
  const reports = [{ member: { address: 'b', service: 'shop', host: 'pod' }, answer: 'unreachable' }];
  expect(checkStatuses(reports)).toMatchObject([
    { check: 'reachability', level: 'warn', message: expect.stringMatching(/^No status from b \(shop on pod\), so/) },
  ]);
});

it.each([
  [8, '0, 1, 2, 3, 4, 5, 6, 7'],
  [11, '0, 1, 2, 3, 4, 5, 6, 7 and 3 more'],
])('of %i members, a finding lists %s', (length, list) => {
  const reports = Array.from({ length }, (_, i) => ({ member: { address: String(i) }, answer: 'unreachable' }));
  expect(linesOf('reachability', reports)).toEqual([expect.stringContaining(`warn: No status from ${list}, so`)]);
});

it.each([
  [[2_000, 2_100], [0, 0], 60_000, 'ok: No skew above 2000 ms found.'],
  [[-9_000, 9_000], [0, 0], 60_000, 'ok: No skew above 2000 ms found.'],
  [[2_500, 2_600], [0, 0], 60_000, 'warn: The clock of a is 2.5 s ahead of this host.'],
  [[0, 0], [-3_100, -3_000], 60_000, 'warn: The clock of this host is 3.0 s ahead of b.'],
  [[1_500, 1_600], [-1_600, -1_500], 60_000, 'warn: The clock of a is 3.0 s ahead of b.'],
  [[30_000, 30_100], [0, 0], 60_000, 'warn: The clock of a is 30.0 s ahead of this host.'],
  [[31_000, 31_100], [0, 0], 60_000, 'fail: The clock of a is 31.0 s ahead of this host.'],
  [[400, 500], [0, 0], 1_000, 'ok: No skew above 500 ms found.'],
  [[600, 700], [0, 0], 1_000, 'fail: The clock of a is 0.6 s ahead of this host.'],
  [[2_500, 2_600], [0, 0], 0, 'warn: The clock of a is 2.5 s ahead of this host.'],
])('clocks that are ahead by %j and %j ms, with a timeLockMs of %i, give "%s"', (a, b, timeLockMs, line) => {
  const reports = [
    report('a', {}, { skewMs: { min: a[0], max: a[1] } }),
    report('b', { settings: { timeLockMs } }, { skewMs: { min: b[0], max: b[1] } }),
  ];
  expect(linesOf('clocks', reports)).toEqual([line]);
});

const findingsOf = (name, values) =>
  checkStatuses(reportsOf(values.map(value => ({ settings: { [name]: value } })))).filter(
    ({ check }) => check === 'settings',
  );

describe('settings', () => {
  it.each([
    ['strategy', 'warn', 'Set the same value on every member.'],
    ['maxMessageBytes', 'fail', 'Set the same value on every member. A member drops events above its limit.'],
  ])('that differ in %s are a %s', (name, level, fix) => {
    const message = `"${name}" is 1 on a, c; 2 on b.`;
    expect(findingsOf(name, [1, 2, 1])).toEqual([{ check: 'settings', level, message, fix: [fix] }]);
  });

  it.each([
    ['maxDatagramBytes', [1_200, 1_400]],
    ['unknownToOlderReleases', [1, undefined]],
  ])('count as equal if %s is %j', (name, values) => {
    expect(findingsOf(name, values)).toMatchObject([{ level: 'ok' }]);
  });
});

it.each([
  [[[], []], 'ok: No member lacks a key that is in use.'],
  [[['k1', 'k2'], ['k1']], 'ok: No member lacks a key that is in use.'],
  [[['k1'], ['k2', 'k1'], ['k1', 'k2']], 'fail: Key k2 is in use, but missing on a.'],
])('the keys %j give "%s"', (keys, line) => {
  expect(linesOf('keys', reportsOf(keys.map(keyFingerprints => ({ keyFingerprints }))))).toEqual([line]);
});

it.each([
  [[undefined], []],
  [[8 * MIB, 4 * MIB, undefined], ['ok: Socket buffers have 4096 KiB or more.']],
  [
    [4 * MIB, MIB / 4, undefined],
    ['warn: The system limits the socket buffer to as little as 256 KiB, which slows bursts: b.'],
  ],
])('socket buffers of %j bytes give %j', (sizes, lines) => {
  expect(linesOf('buffers', reportsOf(sizes.map(receiveBufferBytes => ({ receiveBufferBytes }))))).toEqual(lines);
});

it.each([
  [[undefined, { isActive: false }], 'Plain on all members.'],
  [[{ isActive: true }, { obstacle: 'musl' }, { isActive: true }], 'Offloaded on a, c. Plain (no offload: musl) on b.'],
])('sockets with the offload %j are described as "%s"', (offloads, message) => {
  expect(linesOf('sockets', reportsOf(offloads.map(offload => ({ offload }))))).toEqual([`ok: ${message}`]);
});

it('only the handlers that are stuck are named', () => {
  const patterns = [{ pattern: 'mail', stuck: 2 }, { pattern: 'print' }];
  expect(linesOf('handlers', reportsOf([{}, { statistics: { patterns } }]))).toEqual([
    'warn: Stuck handlers: "mail" on b.',
  ]);
});

it('replicas share the finding of a mistake in their setup, which has a remedy if its code is known', () => {
  const known = { code: 'GWYH_MODULE_OVERRIDE_UNUSED', message: 'Unused.' };
  const later = { code: 'GWYH_LATER', message: 'New.' };
  const findings = checkStatuses(reportsOf([{ setupWarnings: [known] }, {}, { setupWarnings: [known, later] }]));
  expect(findings.filter(({ check }) => check === 'setup')).toMatchObject([
    { level: 'warn', message: 'On a, c: Unused. [GWYH_MODULE_OVERRIDE_UNUSED]', fix: [expect.any(String)] },
    { level: 'warn', message: 'On c: New. [GWYH_LATER]', fix: undefined },
  ]);
});

it.each([
  ['no cache', undefined, []],
  ['a healthy cache', {}, ['ok: No partition or repeated flush found.']],
  [
    'a partitioned cache',
    { state: 'partitioned', lostAddresses: ['c'] },
    [expect.stringMatching(/^warn: Caches may miss invalidations. Crashed or cut off: c\./)],
  ],
  [
    'a cache that keeps flushing',
    { flushes: { lost: 50 }, lastFlush: { reason: 'lost', agoMs: 10 } },
    ['warn: Caches keep flushing on b.'],
  ],
])('a member with %s gives %j', (_, cache, lines) => {
  const caches = cache && [{ type: 'GwyhCache', state: 'current', flushes: {}, ...cache }];
  expect(linesOf('caches', reportsOf([{}, { caches }]))).toEqual(lines);
});

describe('the copies of an event between zones', () => {
  const SENT = { kind: 'event', direction: 'sent', pattern: 'news', count: 6 };
  const HANDLED = { kind: 'event', direction: 'handled', pattern: 'news' };
  const GOSSIP = { sent: { count: 0 }, metrics: { segmentsReceived: 10, segmentsDuplicate: 4 } };

  /** One sender in the east, with a link to each of the listeners in another zone. */
  function crossing({ zone = 'west', listeners = 8, roundTrips = [11], sent = {}, handled = {}, ...status }) {
    const ids = Array.from({ length: listeners }, (_, i) => `${zone}${i}`);
    const links = ids.map((id, i) => ({ id, roundTripMs: roundTrips[i] }));
    const patterns = [{ ...SENT, pattern: 'unheard' }, Object.assign({}, SENT, sent)];
    return [
      report(`to ${zone}`, { links: [...links, { id: 'near', roundTripMs: 1 }], statistics: { patterns }, ...status }),
      ...ids.map(id => report(id, { statistics: { patterns: [{ ...HANDLED, ...handled }] } }, { zone })),
    ];
  }

  it.each([
    ['eight instances listen', {}],
    ['they listen with a wildcard', { handled: { pattern: '*', wildcards: true } }],
    ['the event is emitted six times a minute', { uptimeMs: 120_000, sent: { count: 12 } }],
    ['gossip uses eight links', GOSSIP],
  ])('draw a warning if %s', (_, setup) => {
    expect(linesOf('zones', crossing(setup))).toEqual([
      'warn: Many copies of an event can cross between distant zones: 8 from "east" to "west".',
    ]);
  });

  it.each([
    ['seven instances listen', { listeners: 7 }],
    ['the listeners share the zone of the sender', { zone: 'east' }],
    ['the shortest round trip is 10 ms', { roundTrips: [80, 10] }],
    ['no round trip is known', { roundTrips: [] }],
    ['the strategy is hub-and-spoke', { settings: { strategy: 'hub-and-spoke' } }],
    ['the strategy is prefer-local', { settings: { strategy: 'prefer-local' } }],
    ['the event was emitted five times', { sent: { count: 5 } }],
    ['the event is emitted less than six times a minute', { uptimeMs: 120_000, sent: { count: 11 } }],
    ['the events went to a service', { sent: { broadcasts: 0 } }],
    ['the pattern is sent as a request', { sent: { kind: 'request' } }],
    ['the first member only handles the pattern', { sent: { direction: 'handled' } }],
    ['the listeners are a queue group', { handled: { queue: 'mailers' } }],
    ['the listeners serve requests', { handled: { kind: 'request' } }],
    ['most gossip was duplicates', { ...GOSSIP, metrics: { segmentsReceived: 10, segmentsDuplicate: 5 } }],
  ])('draw no warning if %s', (_, setup) => {
    expect(linesOf('zones', crossing(setup))).toEqual([]);
  });

  it('are listed with the most first', () => {
    expect(linesOf('zones', [...crossing({}), ...crossing({ zone: 'south', listeners: 9 })])).toEqual([
      expect.stringContaining('9 from "east" to "south", 8 from "east" to "west".'),
    ]);
  });
});

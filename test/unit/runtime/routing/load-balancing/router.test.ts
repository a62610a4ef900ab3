import { describe, expect, it } from 'vitest';
import { handlerName } from '../../../../../lib/runtime/messaging/messages.js';
import { Catalog } from '../../../../../lib/runtime/routing/directory/profile.js';
import { Router } from '../../../../../lib/runtime/routing/load-balancing/router.js';

const JOB = handlerName('', 'job');
const SELF = { id: '0000', zone: 'near' };
const QUERY = { handler: JOB, startedAt: 1_000, mustAdvertise: true, routeId: 'job' };
const STARTING = { names: [JOB.fullName, 'gwyh\0starting'] };
const LINGERING = { state: 'down', isLingering: true };
const UNKNOWN = { names: [], isUnknown: true };

/** By default, a member is up, in the own zone, and serves `job`. */
function setUp(specs, { isJoining = false, hasFailed = false, servesOwnCall = false } = {}) {
  const defaults = { zone: 'near', state: 'up', path: 'responsive', open: 0, tags: {}, names: [JOB.fullName] };
  const members = Object.fromEntries(Object.entries(specs).map(([id, spec]) => [id, { id, ...defaults, ...spec }]));
  const all = Object.values(members);
  const fetched = [];
  const router = new Router(
    SELF,
    { members: all.filter(({ state }) => state !== 'down'), member: id => members[id] },
    {
      profileOf: id => ({ tags: members[id]?.tags ?? {}, catalog: new Catalog(members[id]?.names ?? [], []) }),
      nameOf: id => ({ service: members[id]?.service }),
      fetchIfUnknown: id => members[id]?.isUnknown && fetched.push(id) > 0,
    },
    {
      lingering: all.filter(({ isLingering }) => isLingering).map(({ id }) => id),
      isLingering: id => members[id]?.isLingering,
      isDraining: id => members[id]?.isDraining,
      isSwamped: () => false,
      pathOf: id => members[id]?.path,
      healthOf: id => members[id],
    },
    { isJoining: () => isJoining, hasFailed: () => hasFailed },
    () => servesOwnCall,
  );
  return { router, members, fetched };
}

const nameOf = choice => choice?.member?.id ?? choice;

function choose(specs, { ageMs = 250, excluded = undefined, query = {}, ...options } = {}) {
  return nameOf(setUp(specs, options).router.choose({ ...QUERY, ...query }, excluded, 1_000 + ageMs));
}

it.each([
  [{ a: {} }, { isJoining: true, ageMs: 0 }, 'a'],
  [{ a: { zone: 'far' } }, { isJoining: true, ageMs: 249 }, 'unknown'],
  [{ a: { zone: 'far' } }, { isJoining: true }, 'a'],
  [{ a: { zone: 'far' } }, { ageMs: 0 }, 'a'],
  [{ a: STARTING, b: { open: 9 } }, {}, 'b'],
  [{ a: STARTING, b: {} }, { excluded: ['b'] }, 'a'],
  [{}, { isJoining: true }, 'joining'],
  [{}, { isJoining: true, hasFailed: true }, 'unjoined'],
  [{}, { ageMs: 249 }, 'unknown'],
  [{}, {}, 'none'],
  [{ a: UNKNOWN }, {}, 'unknown'],
  [{ a: UNKNOWN }, { query: { zones: ['far'] } }, 'none'],
  [{ a: { path: 'silent' } }, {}, 'silent'],
  [{ a: { path: 'silent' } }, { excluded: ['a'] }, 'none'],
  [{ a: { path: 'lost' } }, {}, 'unreachable'],
  [{ a: LINGERING }, {}, 'down'],
  [{ a: LINGERING }, { excluded: ['a'] }, 'none'],
  [{ a: { ...LINGERING, names: [] } }, {}, 'none'],
  [{ a: { isDraining: true } }, {}, 'none'],
  [{ a: { names: [] } }, { query: { mustAdvertise: false, service: 's' } }, 'none'],
  [{ a: {}, b: { service: 's' } }, { query: { service: 's' } }, 'b'],
  [{ a: {}, b: { zone: 'far' } }, { query: { zones: ['far'] } }, 'b'],
  [
    { a: { tags: { x: '1' } }, b: { tags: { x: '1', y: '2' } } },
    {
      query: {
        tags: [
          ['x', '1'],
          ['y', '2'],
        ],
      },
    },
    'b',
  ],
  [{ a: {} }, { query: { accepts: () => false } }, 'none'],
  [{}, { servesOwnCall: true }, SELF.id],
  [{}, { servesOwnCall: true, excluded: [SELF.id] }, 'none'],
  [{}, { servesOwnCall: true, query: { zones: ['far'] } }, 'none'],
])('among %j and with %j, a request finds %s', (specs, options, choice) => {
  expect(choose(specs, options)).toBe(choice);
});

it.each([
  [{ a: { names: [] } }, { isJoining: true }, 'a'],
  [{ a: { path: 'silent' } }, {}, 'a'],
  [{ a: { path: 'cut' } }, {}, 'unreachable'],
  [{ a: { path: 'lost' } }, {}, 'unreachable'],
  [{ a: LINGERING }, {}, 'down'],
  [{ a: { state: 'down' } }, { ageMs: 0 }, 'absent'],
  [{}, { ageMs: 249 }, 'unknown'],
  [{}, {}, 'absent'],
  [{}, { isJoining: true }, 'joining'],
  [{}, { isJoining: true, hasFailed: true }, 'unjoined'],
  [{}, { isJoining: true, member: SELF.id }, SELF.id],
])('among %j and with %j, a request for one member finds %s', (specs, { member = 'a', ...options }, choice) => {
  expect(choose(specs, { ...options, query: { member, mustAdvertise: false } })).toBe(choice);
});

it('a request without a target asks 16 members at a time for their profiles', () => {
  const specs = Array.from({ length: 40 }, (_, i) => [`m${i}`, i % 2 ? UNKNOWN : { names: [] }]);
  const { router, fetched } = setUp(Object.fromEntries(specs));
  router.choose(QUERY, undefined, 2_000);
  expect(fetched).toHaveLength(16);
});

describe('keys', () => {
  it.each([
    [{ path: 'silent', zone: 'far', open: 99 }, {}, ['a', 'b']],
    [{ path: 'cut' }, {}, ['b']],
    [{ path: 'lost' }, {}, ['b']],
    [STARTING, {}, ['b']],
    [{}, { excluded: ['a'] }, ['b']],
    [STARTING, { excluded: ['b'] }, ['a']],
    [{}, { excluded: ['a', 'b'] }, ['none']],
    [{}, { member: 'a' }, ['a']],
    [{}, { isJoining: true, ageMs: 249 }, ['unknown']],
    [{}, { isJoining: true }, ['a', 'b']],
    [{}, { ageMs: 0 }, ['a', 'b']],
  ])('for a member %j and another, with %j, go to %j', (a, { excluded, member, ageMs = 250, ...options }, homes) => {
    const { router } = setUp({ a, b: {} }, options);
    const choices = [...'0123456789'].map(key =>
      router.chooseByKey({ ...QUERY, member }, key, excluded, 1_000 + ageMs),
    );
    expect(new Set(choices.map(nameOf))).toEqual(new Set(homes));
  });
});

it('a full member is not replaced by one that is excluded or still starts', () => {
  const { router } = setUp({ a: {}, b: STARTING, c: {} });
  const { candidate } = router.targetOf(QUERY, 'a');
  const choices = [['a'], ['a', 'c']].map(excluded => router.chooseInstead(QUERY, candidate, 9, excluded, 0));
  expect([...choices.map(nameOf), router.targetOf(QUERY, 'x')]).toEqual(['c', undefined, undefined]);
});

it('routes of one name share their measurements, and begin with different members', () => {
  const { router } = setUp({ a: {}, b: {} });
  const queries = [QUERY, { ...QUERY, routeId: 'other' }];
  expect(queries.map(query => nameOf(router.choose(query, undefined, 0)))).toEqual(['a', 'b']);
  expect(router.candidatesOf(queries[0])[0]).toBe(router.candidatesOf(queries[1])[0]);
});

it('at most 32 live members are listed as avoided', () => {
  const specs = Array.from({ length: 40 }, (_, i) => [`m${i}`, { path: 'silent', service: 'shop' }]);
  const { router, members } = setUp(Object.fromEntries(specs));
  router.choose(QUERY, undefined, 0);
  members.m0.state = 'down';
  expect(router.avoided(0)).toEqual(specs.slice(1, 33).map(([id]) => ({ id, service: 'shop', reason: 'unreachable' })));
});

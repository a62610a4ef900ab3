import { describe, expect, it } from 'vitest';
import { NO_BYTES } from '../../../../../lib/runtime/messaging/messages.js';
import { idOf, numberOf, RoutingLab } from '../lab.js';

const STARTING = { names: ['\0job', 'gwyh\0starting'] };
const LINGERING = { state: 'down' };
const UNKNOWN = { names: undefined };
const NAMES = ['self', 'a', 'b', 'c'];
const idsOf = names => names?.map(name => idOf(NAMES.indexOf(name)));
const nameOf = choice => (choice?.member ? NAMES[numberOf(choice.member.id)] : choice);

/** By default, a member is up, in the own zone, and serves `job`. */
function setUp(specs, { isJoining = false, hasFailed = false, servesOwnCall = false } = {}) {
  const lab = new RoutingLab({ isReady: !isJoining });
  for (const { isLost, isDraining, open = 0, ...fields } of Object.values(specs)) {
    const member = lab.add(fields);
    lab.messaging.reachability.healthOf(member.id).open = open;
    if (isLost) member.discardStream();
    if (isDraining) member.send('draining');
  }
  if (hasFailed) lab.network.advance(15_000);
  if (servesOwnCall) drainWithOpenRequest(lab);
  const query = lab.parts.queries.parse('job', NO_BYTES, {});
  return { lab, router: lab.messaging.client.parts.router, query, now: query.startedAt };
}

function drainWithOpenRequest({ node, network }) {
  node.serve('job', () => {});
  node.requestStream('job', NO_BYTES, {});
  network.advance(0);
  void node.drain();
}

function choose(specs, { ageMs = 250, excluded = undefined, query: more = {}, ...options } = {}) {
  const { router, query, now } = setUp(specs, options);
  return nameOf(router.choose({ ...query, routeId: 'own', ...more }, idsOf(excluded), now + ageMs));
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
  [{ a: { isLost: true } }, {}, 'unreachable'],
  [{ a: LINGERING }, {}, 'down'],
  [{ a: LINGERING, b: { names: [] } }, { excluded: ['a'] }, 'none'],
  [{ a: { ...LINGERING, names: [] }, b: { names: [] } }, {}, 'none'],
  [{ a: { ...LINGERING, names: [] } }, {}, 'unreachable'],
  [{ a: { isDraining: true } }, {}, 'none'],
  [{ a: { names: [] } }, { query: { mustAdvertise: false, service: 's' } }, 'none'],
  [{ a: {}, b: { service: 's' } }, { query: { service: 's' } }, 'b'],
  [{ a: {}, b: { zone: 'far' } }, { query: { zones: ['far'] } }, 'b'],
  [
    { a: { tags: { x: '1' } }, b: { tags: { x: '1', y: '2' } } },
    { query: { tags: Object.entries({ x: '1', y: '2' }) } },
    'b',
  ],
  [{ a: {} }, { query: { accepts: () => false } }, 'none'],
  [{}, { servesOwnCall: true }, 'self'],
  [{}, { servesOwnCall: true, excluded: ['self'] }, 'none'],
  [{}, { servesOwnCall: true, query: { zones: ['far'] } }, 'none'],
])('among %j and with %j, a request finds %s', (specs, options, choice) => {
  expect(choose(specs, options)).toBe(choice);
});

it.each([
  [{ a: { names: [] } }, { isJoining: true }, 'a'],
  [{ a: { path: 'silent' } }, {}, 'a'],
  [{ a: { path: 'cut' } }, {}, 'unreachable'],
  [{ a: { isLost: true } }, {}, 'unreachable'],
  [{ a: LINGERING }, {}, 'down'],
  [{ a: { state: 'down', isLost: true } }, { ageMs: 0 }, 'absent'],
  [{}, { ageMs: 249 }, 'unknown'],
  [{}, {}, 'absent'],
  [{}, { isJoining: true }, 'joining'],
  [{}, { isJoining: true, hasFailed: true }, 'unjoined'],
  [{}, { isJoining: true, member: 'self' }, 'self'],
])('among %j and with %j, a request for one member finds %s', (specs, { member = 'a', ...options }, choice) => {
  expect(choose(specs, { ...options, query: { member: idsOf([member])[0], mustAdvertise: false } })).toBe(choice);
});

it('a request without a target asks 16 members at a time for their profiles', () => {
  const { lab, router, query, now } = setUp(Array.from({ length: 40 }, (_, i) => (i % 2 ? UNKNOWN : { names: [] })));
  router.choose(query, undefined, now + 1_000);
  expect(lab.take(['want'])).toHaveLength(16);
});

describe('keys', () => {
  it.each([
    [{ path: 'silent', zone: 'far', open: 99 }, {}, ['a', 'b']],
    [{ path: 'cut' }, {}, ['b']],
    [{ isLost: true }, {}, ['b']],
    [STARTING, {}, ['b']],
    [{}, { excluded: ['a'] }, ['b']],
    [STARTING, { excluded: ['b'] }, ['a']],
    [{}, { excluded: ['a', 'b'] }, ['none']],
    [{}, { member: idOf(1) }, ['a']],
    [{}, { isJoining: true, ageMs: 249 }, ['unknown']],
    [{}, { isJoining: true }, ['a', 'b']],
    [{}, { ageMs: 0 }, ['a', 'b']],
  ])('for a member %j and another, with %j, go to %j', (a, { excluded, member, ageMs = 250, ...options }, homes) => {
    const { router, query, now } = setUp({ a, b: {} }, options);
    const choices = [...'0123456789'].map(key =>
      router.chooseByKey({ ...query, member }, key, idsOf(excluded), now + ageMs),
    );
    expect(new Set(choices.map(nameOf))).toEqual(new Set(homes));
  });
});

it('a full member is not replaced by one that is excluded or still starts', () => {
  const { router, query, now } = setUp({ a: {}, b: STARTING, c: {} });
  const { candidate } = router.targetOf(query, idOf(1));
  const choices = [['a'], ['a', 'c']].map(excluded => router.chooseInstead(query, candidate, 9, idsOf(excluded), now));
  expect([...choices.map(nameOf), router.targetOf(query, idOf(9))]).toEqual(['c', undefined, undefined]);
});

it('routes of one name share their measurements, and begin with different members', () => {
  const { router, query, now } = setUp({ a: {}, b: {} });
  const queries = [query, { ...query, routeId: 'other' }];
  expect(queries.map(each => nameOf(router.choose(each, undefined, now)))).toEqual(['a', 'b']);
  expect(router.candidatesOf(queries[0])[0]).toBe(router.candidatesOf(queries[1])[0]);
});

it('at most 32 live members are listed as avoided', () => {
  const { lab, router, query, now } = setUp(Array(40).fill({ path: 'silent' }));
  router.choose(query, undefined, now);
  lab.members[0].become('down');
  const avoided = lab.members.slice(1, 33).map(({ id }) => ({ id, service: 'shop', reason: 'unreachable' }));
  expect(router.avoided(now)).toMatchObject(avoided);
});

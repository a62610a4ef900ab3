import { beforeEach, expect, it } from 'vitest';
import { ProfilesAtJoin } from '../../../../lib/runtime/groups/profiles-at-join.js';
import { Clock, times } from '../delivery/lab.js';

let clock, profiles, state, asked;

beforeEach(() => {
  [clock, asked] = [new Clock(), []];
  state = { hasEmitted: true, isJoining: false, isConfirmed: true, lacksGroups: true, members: [], known: 0 };
  const join = {
    isJoining: () => state.isJoining,
    wasListConfirmed: () => state.isConfirmed,
    knowsAllMembers: () => !state.isJoining,
  };
  const directory = {
    has: id => Number(id) < state.known,
    fetchIfUnknown: id => asked.push(id) > 0 && !state.hasGivenUp,
  };
  state.fetchMissingGroups = () => state.lacksGroups;
  profiles = new ProfilesAtJoin({ engine: state, directory, join, scheduler: clock.scheduler }, state);
});

const membersOf = count => times(count, i => ({ id: String(i).padStart(16, '0') }));

it.each([
  ['a small cluster is asked at once', { members: membersOf(32), known: 2 }, 0, true, 30],
  ['a large cluster gets 2 s for gossip', { members: membersOf(40) }, 1_999, true, 0],
  ['gossip may end the wait sooner', { members: membersOf(40), known: 40 }, 0, false, 0],
  ['32 members of a large cluster are asked', { members: membersOf(40) }, 2_000, true, 32],
  ['members that were given up are not awaited', { members: membersOf(2), hasGivenUp: true }, 0, false, 2],
  ['nobody is asked after 5 s', { members: membersOf(2) }, 5_000, false, 0],
  ['nobody is asked before the first event', { members: membersOf(2), hasEmitted: false }, 0, false, 0],
  ['the join is awaited', { isJoining: true }, 0, true, 0],
  ['the list of members is awaited', { members: membersOf(2), isConfirmed: false }, 0, true, 0],
  ['no list is awaited without members', { isConfirmed: false }, 0, false, 0],
])('%s', (_, fields, ms, isMissing, count) => {
  Object.assign(state, fields);
  profiles.ready(clock.time);
  clock.pass(ms);
  profiles.ready(clock.time);
  expect([profiles.fetchMissing(clock.time), asked.length]).toEqual([isMissing, count]);
});

it.each(['isJoining', 'lacksGroups'])('the wait ends within 25 ms once %s is false', name => {
  Object.assign(state, { lacksGroups: false, [name]: true });
  profiles.ready(clock.time);
  clock.pass(100);
  state[name] = false;
  clock.pass(100);
  expect([76, 75].map(ms => profiles.areAwaitedAt(clock.time - ms))).toEqual([true, false]);
  expect(clock.isIdle).toBe(true);
});

it('the wait cannot end before the node is ready and has emitted', () => {
  Object.assign(state, { lacksGroups: false, hasEmitted: false });
  profiles.beginFetching();
  clock.pass(100);
  profiles.ready(clock.time);
  clock.pass(100);
  expect(profiles.areAwaitedAt(clock.time)).toBe(true);
  profiles.beginFetching();
  clock.pass(0);
  expect(profiles.areAwaitedAt(clock.time)).toBe(false);
});

it('the polls stop after 5 s', () => {
  profiles.ready(clock.time);
  clock.pass(5_000);
  expect(clock.isIdle).toBe(true);
});

it.each([
  [{ isJoining: true, hasEmitted: false }, true],
  [{}, false],
  [{ members: membersOf(1) }, true],
])('events for a service wait for the join of a lone node, and else for profiles: %#', (fields, expected) => {
  Object.assign(state, fields);
  expect(profiles.holdsServiceEvents(clock.time)).toBe(expected);
});

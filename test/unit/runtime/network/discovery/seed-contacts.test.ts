import { expect, it } from 'vitest';
import { hostsOf } from '../../../../../lib/runtime/network/discovery/default-host.js';
import { SeedContacts } from '../../../../../lib/runtime/network/discovery/seed-contacts.js';

const endpointOf = ([address, port]) => ({ address, port: Number(port) });
const nameOf = ({ address, port }) => address + port;

/** Endpoints are a host's letter and a port. The node itself is `o1`. */
function setUp(first) {
  const state = { current: [], unresolved: [], answered: [], members: [], self: [], unknown: [], undialled: [] };
  const isIn = (list, endpoint) => state[list].includes(nameOf(endpoint));
  const resolver = {};
  const contacts = new SeedContacts(
    {
      candidates: () => resolver.current.filter(each => !isIn('self', each) && !isIn('unknown', each)),
      has: each => !isIn('unknown', each),
      lastAnswer: each => (isIn('answered', each) ? 0 : undefined),
      wasDialled: each => !isIn('undialled', each),
    },
    resolver,
    {
      instances: () => state.members.map(each => ({ endpoint: endpointOf(each) })),
      isOwnHost: host => host === 'o',
      port: () => 1,
    },
  );
  function update(changes, now) {
    Object.assign(state, changes);
    Object.assign(resolver, { current: state.current.map(endpointOf), unresolved: state.unresolved });
    contacts.update(now);
  }
  update(first, 1_000);
  const facts = now =>
    ['isSeed', 'hasOthers', 'hasUnanswered']
      .filter(name => contacts[name])
      .concat(contacts.hasReachedNone(now) ? 'hasReachedNone' : []);
  return { contacts, update, facts };
}

const ALONE = ['hasOthers', 'hasUnanswered', 'hasReachedNone'];

it.each([
  [{}, []],
  [{ current: ['o1'] }, ['isSeed']],
  [{ current: ['a1'], self: ['a1'] }, ['isSeed']],
  [{ current: ['a1'], unknown: ['a1'] }, ALONE],
  [{ current: ['a1'] }, ALONE],
  [{ current: ['a1'], answered: ['a1'] }, ['hasOthers']],
  [{ current: ['a1'], members: ['a2'] }, ['hasOthers']],
  [{ current: ['a1', 'b1'], members: ['a1'] }, ['hasOthers', 'hasUnanswered']],
  [{ current: ['o2'], members: ['o3'] }, ALONE],
  [{ current: ['o2', 'o3'], members: ['o2'] }, ['hasOthers', 'hasUnanswered']],
  [{ current: ['o2', 'a1'], members: ['o2'] }, ALONE],
  [{ current: ['o1', 'o2'], members: ['o1'] }, ['isSeed', ...ALONE]],
  [{ unresolved: [{ host: 'o', port: 1 }] }, []],
  [{ unresolved: [{ host: 'o', port: 2 }] }, ALONE],
  [{ unresolved: [{ host: 'a', port: 1 }] }, ALONE],
  [{ unresolved: [{ list() {} }] }, ALONE],
])('with the seeds %j, a node finds %j', (state, expected) => {
  expect(setUp(state).facts(1_000)).toEqual(expected);
});

it('a lone seed gives a newly listed one three minutes to answer, and stays a seed', () => {
  const { update, facts } = setUp({ current: ['o1'] });
  for (const now of [5_000, 9_000]) update({ current: ['a1'] }, now);
  expect([facts(184_999), facts(185_000)]).toEqual([
    ['isSeed', 'hasOthers', 'hasUnanswered'],
    ['isSeed', ...ALONE],
  ]);
});

it('a seed is silent after three minutes if it is on another host and was dialled', () => {
  const { contacts } = setUp({ current: ['a1', 'b1', 'c1', 'o2'], answered: ['b1'], undialled: ['c1'] });
  expect([180_999, 181_000].map(now => contacts.silent(now).map(nameOf))).toEqual([[], ['a1']]);
});

it('a socket is reached at its address, and on loopback also by name', () => {
  expect(['10.0.0.1', '::1'].map(hostsOf)).toEqual([['10.0.0.1'], ['::1', 'localhost']]);
  expect(hostsOf('0.0.0.0')).toEqual(expect.arrayContaining(['127.0.0.1', '::1', 'localhost']));
});

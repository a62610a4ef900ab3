// Ten thousand whole nodes take too long, so these tests feed the tables themselves.
import { expect, it } from 'vitest';
import { Departures } from '../../../lib/cache/bus/departures.js';
import { Writers } from '../../../lib/cache/bus/writers.js';
import { Homes } from '../../../lib/cache/distribution/homes.js';
import { scriptNode } from './scripted-node.js';

const idsOf = (name, length) => Array.from({ length }, (_, i) => `${name} ${i}`);
const MEMBERS = idsOf('member', 10_000);

function startWriters() {
  let leave;
  const writers = new Writers({ onLeave: listener => (leave = listener) });
  const cache = { topic: 'cache', uses: () => false };
  return {
    leave,
    write: id => writers.record(id, 'cache', { kind: 'key', id: '/k' }),
    // Only a member that is remembered is known to write elsewhere.
    isRemembered: id => !writers.mayOwe({ id, isReplica: false, hasAnnouncedEnd: false }, cache),
  };
}

it('10,000 writers are remembered, however many others have written and left', () => {
  const { write, leave, isRemembered } = startWriters();
  MEMBERS.forEach(write);
  for (const id of idsOf('deployed', 20_000)) {
    write(id);
    leave(id);
  }
  expect(MEMBERS.filter(isRemembered)).toHaveLength(10_000);
});

it('the table of writers is bounded', () => {
  const { write, isRemembered } = startWriters();
  const ids = idsOf('crashed', 30_000);
  ids.forEach(write);
  expect(ids.filter(isRemembered)).toHaveLength(20_000);
});

it('the leaves of 10,000 members are remembered', () => {
  const { node, raise } = scriptNode();
  const departures = new Departures(node);
  for (const id of MEMBERS) raise('leave', id);
  expect(MEMBERS.filter(id => departures.hasLeft(id))).toHaveLength(10_000);
});

it('10,000 silent homes are each asked once', async () => {
  const silence = new Error('No answer.');
  let requests = 0;
  function request() {
    requests++;
    return Promise.reject(silence);
  }
  const homes = new Homes({ clock: { now: () => 0 }, request }, 'fetch');
  for (const id of [...MEMBERS, ...MEMBERS]) await homes.ask(id, { type: 'fetch', id: '/k', maxAgeMs: 0 }, 1_000);
  expect(requests).toBe(10_000);
});

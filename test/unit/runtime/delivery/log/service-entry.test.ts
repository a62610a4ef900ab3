import { expect, it } from 'vitest';
import { contentOf } from '../../../../../lib/runtime/delivery/log/batch.js';
import { ServiceEntry, skipOvertaken } from '../../../../../lib/runtime/delivery/log/service-entry.js';
import { decodeOutcome, decodeStatus } from '../../../../../lib/runtime/delivery/messages/outcome-messages.js';

function create(state, member) {
  const entry = Object.assign(new ServiceEntry({ service: 'shop', pattern: 'a' }, 1), { state });
  if (member !== undefined) entry.members.set('m', member);
  return entry;
}

it.each([
  ['open', undefined, 'event', 'event'],
  ['open', 'awaited', 'event', 'event'],
  ['open', 'skipped', 'loss', 'loss'],
  ['open', 'copied', 'nothing', 'loss'],
  ['withdrawn', 'awaited', 'loss', 'loss'],
  ['vacated', 'awaited', 'nothing', 'nothing'],
])('an entry that is %s gives a member that is %s "%s", and a farewell "%s"', (state, member, toMember, toAll) => {
  const [first, second] = [create(state, member), create(state, member)];
  expect([first.sendTo('m'), second.sendToAll()]).toEqual([toMember, toAll]);
  expect([first.mayHaveRun, second.mayHaveRun]).toEqual([toMember === 'event', toAll === 'event']);
});

it('an open entry goes once to each late group', () => {
  const entry = create('open');
  expect(['a', 'b', 'a'].map(group => entry.sendToGroup(group))).toEqual([true, true, false]);
  expect([entry.mayHaveRun, create('withdrawn').sendToGroup('a')]).toEqual([true, false]);
});

it('an entry is expected by all while it is reserved, and later by those that are awaited', () => {
  const entries = [create('reserved'), create('open', 'awaited'), create('open'), create('open', 'sent')];
  expect(entries.map(entry => entry.isExpectedBy('m'))).toEqual([true, true, false, false]);
});

it('a copy makes a member skip the earlier entries that it does not await', () => {
  const entries = [undefined, 'copied', 'awaited', undefined, 'copied', undefined].map(each => create('open', each));
  skipOvertaken(entries, 'm');
  expect(entries.map(({ members }) => members.get('m'))).toEqual([
    'skipped',
    'copied',
    'awaited',
    'skipped',
    'copied',
    undefined,
  ]);
});

it('a loss is sent as an empty event, and nothing as no event', () => {
  expect([contentOf({}, 'loss'), contentOf({}, 'nothing')]).toEqual([
    { count: 1, payloads: new Uint8Array(4) },
    { count: 0, payloads: new Uint8Array(0) },
  ]);
});

it('an outcome of a later release is a failure, and a short status is refused', () => {
  expect([decodeOutcome(Uint8Array.of(9)), decodeStatus(new Uint8Array(11))]).toEqual(['failed', undefined]);
});

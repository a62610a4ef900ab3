import { beforeEach, describe, expect, it } from 'vitest';
import { encodeEvent } from '../../../../lib/nest/codec/event-codec.js';
import { Topic } from '../../../../lib/runtime/delivery/log/topic.js';
import { encodeNumber } from '../../../../lib/runtime/messaging/group-messages.js';
import { ORDERING_KEY_HEADER } from '../../../../lib/runtime/messaging/ordering-key.js';
import { GroupLab, sequences, takeEvents, worker } from './group-lab.js';
import { times } from '../node-lab.js';

let lab;
beforeEach(() => (lab = new GroupLab()));

const expectGroups = (...list) =>
  lab.delivery.groups.expect(list.map(each => ({ group: 'g', pattern: 'a', isText: true, ...each })));
const linesWith = text => lab.logs.filter(line => line.includes(text));

function join(groups = ['g a'], ageMs = 0, fields = {}) {
  const member = lab.add(worker({ adopts: true }, groups), fields);
  lab.pass(0);
  lab.answer(member, member.take('groupRegister'), 'groupRegistered', encodeNumber(ageMs));
  return member;
}

describe('an expected group', () => {
  it('gets the events of each pattern once a member handles that one', () => {
    expectGroups({ pattern: '*' });
    for (const pattern of 'abab') lab.emit(pattern);
    lab.pass(10_000);
    const first = join(['g b']);
    expect([sequences(takeEvents(first)), lab.delivery.pending]).toEqual([[2, 4], 4]);
    expect([sequences(takeEvents(join(['g a']))), lab.reasons]).toEqual([[1, 3], []]);
  });

  it('gets the events of a key one at a time, and their memory is freed', () => {
    lab = new GroupLab({ maxSendQueueBytes: 10_000 });
    expectGroups({});
    const { groups } = lab.delivery;
    const emit = bytes =>
      void groups.emit(
        groups.known.find('a'),
        new Topic('', 'a'),
        encodeEvent('a', 'x'.repeat(bytes), { [ORDERING_KEY_HEADER]: 'k' }),
      );
    times(2, () => emit(4_000));
    const member = join();
    const counts = times(3, () => {
      const events = takeEvents(member);
      lab.answer(member, events, 'groupDone');
      return events.length;
    });
    times(3, () => emit(4_000));
    expect([counts, lab.losses.length, lab.delivery.pending]).toEqual([[1, 1, 0], 1, 2]);
  });

  it.each([
    [[{}], 600_000],
    [
      [
        { waitMs: 1_000 },
        { pattern: '*', waitMs: 2_000 },
        { pattern: 'b', waitMs: 9_000 },
        { group: 'h', waitMs: 9_000 },
      ],
      2_000,
    ],
  ])('with %j is awaited for %i ms', (list, ms) => {
    expectGroups(...list);
    lab.emit();
    lab.pass(ms - 50);
    expect(lab.losses).toEqual([]);
    lab.pass(50);
    expect(lab.losses).toMatchObject([{ group: 'g', reason: 'noMember' }]);
  });

  it('takes a pattern that was not given as text literally', () => {
    expect(lab.delivery.groups.hasGroups('*', undefined)).toBe(false);
    expectGroups({ pattern: '*', isText: false });
    expect(['*', 'a'].map(pattern => lab.delivery.groups.hasGroups(pattern, undefined))).toEqual([true, false]);
  });

  it('that is named after the first events gets the earlier ones like any new group, and none twice', () => {
    lab.add();
    lab.emit();
    lab.pass(1_000);
    expectGroups({});
    lab.emit();
    lab.pass(1_000);
    expectGroups({});
    expect(sequences(takeEvents(join(['g a'], 5_000)))).toEqual([1, 2]);
  });

  it('is not logged as forgotten, unlike other groups', () => {
    expectGroups({});
    join(['g a', 'h a', 'h b', 'i c']).become('left');
    lab.pass(600_001);
    expect(linesWith('no member')).toEqual([
      expect.stringMatching(/^Queue group "h" has had no member for "a", "b" in one or more zones for 10 minutes/),
      expect.stringContaining('"i" has had no member for "c" in'),
    ]);
  });
});

describe('a group that has missed events', () => {
  it.each([
    ['within a minute of the start of the cluster', 1_000, 0, [1]],
    ['later', 51_000, 0, []],
    ['in an older cluster', 1_000, 60_000, []],
  ])('%s gets them only if all instances are new', (_, ms, uptimeMs, expected) => {
    lab.add({ names: null }, { incarnation: lab.time - uptimeMs });
    lab.pass(ms);
    lab.emit();
    lab.pass(1_000);
    expect([sequences(takeEvents(join())), lab.logs]).toEqual([expected, []]);
  });

  it('counts them when the node stops before its member has answered', () => {
    lab.emit();
    lab.add(worker({}));
    lab.delivery.stop();
    expect(lab.reasons).toEqual([[1, 'closed', false]]);
  });
});

it('vacant groups are named in messages of 64', () => {
  // Each pattern is vacant with and without its service.
  join(times(33, i => `g p${i}`)).become('left');
  const newcomer = lab.add({ names: null });
  lab.delivery.groups.sendVacancies(newcomer.id);
  expect(newcomer.take('groupsVacant').map(({ body }) => JSON.parse(body.toString()).length)).toEqual([64, 2]);
});

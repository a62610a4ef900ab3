import { beforeEach, describe, expect, it } from 'vitest';
import { GwyhMessageTooLargeError } from '../../../../../lib/shared/errors.js';
import { KnownGroups } from '../../../../../lib/runtime/groups/base/known-groups.js';
import { encodeNumber, groupHandlerName } from '../../../../../lib/runtime/messaging/group-messages.js';
import { times } from '../../node-lab.js';
import { override } from '../../../../support/nodes/wired-node.js';
import { GroupLab } from '../group-lab.js';

let lab;
beforeEach(() => {
  lab = new GroupLab();
  // A group that starts in the cluster's first minute gets all events.
  lab.pass(60_000);
});

const join = (groups = ['g a'], fields) => lab.add({ names: null, groups }, fields);
const emitEachSecond = count => times(count, () => [lab.emit(), lab.pass(1_000)]);
const vacancy = (ms, pattern = 'a') => [groupHandlerName('g', pattern).fullName, false, 'eu', ms];

/** Has a member tell its age, if it was asked. Returns the events that the members then get. */
function answer(member, ageMs) {
  lab.pass(0);
  for (const { id } of member.take('groupRegister'))
    member.send('groupRegistered', id, ageMs === undefined ? undefined : encodeNumber(ageMs));
  lab.pass(0);
  return [...lab.members.values()].flatMap(each => each.take('groupEvent')).map(({ sequence }) => sequence);
}

describe('a new group', () => {
  it.each([
    [0, []],
    [3_500, [3, 4, 5]],
    [undefined, [4, 5]],
  ])('whose member has the age %s gets the events %j', (ageMs, events) => {
    emitEachSecond(5);
    lab.emit('b');
    lab.emit('a', 1, ['us']);
    lab.emit(null);
    const member = join();
    expect(lab.delivery.countUnconfirmed(lab.time)).toBe(1);
    expect([answer(member, ageMs), lab.delivery.metrics.groupEventsRerouted]).toEqual([events, 0]);
  });

  it('gets its events in order when all members have answered', () => {
    emitEachSecond(3);
    const [young, old] = [join(), join(), join(['h a'])];
    expect(answer(young, 1_500)).toEqual([]);
    young.setPath('responsive');
    expect(answer(old, 2_500)).toEqual([2, 3]);
  });

  it('waits 2 s for further answers, and gets earlier events if an older member answers later', () => {
    emitEachSecond(4);
    const [young, old, other] = [join(), join(), join(['h a'])];
    answer(young, 1_500);
    lab.pass(2_000);
    expect([answer(young), answer(old, 5_100), lab.delivery.metrics.groupEventsRerouted, answer(other, 0)]).toEqual([
      [3, 4],
      [2],
      1,
      [],
    ]);
  });

  it('asks further members for their age only while it lacks events', () => {
    emitEachSecond(2);
    const first = join();
    answer(first, 1_500);
    first.setPath('responsive');
    expect(first.inbox).toEqual([]);
    lab.renewStream(first);
    expect([first.inbox.length, answer(first, 1_500)]).toEqual([1, []]);
    first.announce({ names: ['x'], groups: ['g a'] });
    expect([answer(first, 2_500), join().inbox]).toEqual([[1], []]);
  });

  it('gets nothing twice through an overlapping pattern', () => {
    const member = join();
    lab.emit();
    lab.emit('b');
    answer(member, 0);
    lab.pass(100);
    member.announce({ names: null, groups: ['g a', 'g *'] });
    expect(answer(member, 1_000)).toEqual([2]);
  });

  it('on this node needs no question', () => {
    emitEachSecond(1);
    lab.pass(40_000);
    emitEachSecond(1);
    lab.joinGroup();
    expect([lab.self.inbox, lab.delivery.pending, lab.losses]).toEqual([[], 1, []]);
  });
});

const isLearning = () => lab.delivery.groups.fetchMissingGroups(lab.time);

describe('a new emitter', () => {
  beforeEach(() => {
    lab = new GroupLab({ isReady: false });
    lab.pass(60_000);
  });

  it('sends all its events to the groups that it finds', () => {
    lab.emit();
    lab.pass(40_000);
    lab.emit();
    join();
    expect([lab.delivery.pending, lab.losses]).toMatchObject([1, [{ reason: 'discarded' }]]);
  });

  it.each([
    [1_500, [1]],
    [500, []],
  ])('a second after its join, sends a group with an age of %i ms the events %j', (ageMs, events) => {
    emitEachSecond(1);
    lab.ready();
    lab.pass(1_000);
    lab.ready();
    expect(answer(join(), ageMs)).toEqual(events);
  });

  it.each([
    ['lacks a profile', () => lab.add(null)],
    ['lacks the member list', () => [lab.add(), override(lab.engine, { agreesWithReadyLink: false })]],
  ])('that %s looks for groups for 5 s, once it has emitted', (_, act) => {
    act();
    lab.ready();
    lab.pass(100);
    expect(isLearning()).toBe(false);
    lab.emit();
    lab.pass(4_899);
    expect(isLearning()).toBe(true);
    lab.pass(1);
    expect(isLearning()).toBe(false);
  });

  it.each([() => lab.emit(), () => lab.delivery.groups.takeSequence()])(
    'stops looking when it knows all members (%#)',
    emit => {
      lab.add();
      lab.ready();
      emit();
      lab.pass(300);
      lab.add(null);
      expect(isLearning()).toBe(false);
    },
  );

  it.each([
    [32, 32, 32],
    [33, 0, 32],
  ])('among %i members asks %i for their profiles, and %i after 2 s', (size, atOnce, later) => {
    times(size, () => lab.add(null));
    lab.ready();
    lab.emit();
    lab.pass(250);
    expect([isLearning(), lab.fetched.size]).toEqual([true, atOnce]);
    lab.pass(2_000);
    expect(lab.fetched.size).toBe(later);
  });

  it.each([
    [1_000, 1],
    [595_000, 0],
  ])('that hears of a group that has been vacant for %i ms holds %i events', (ms, count) => {
    lab.emit();
    times(2, () => lab.delivery.groups.learnVacancies([vacancy(ms)], lab.time));
    expect(lab.delivery.pending).toBe(count);
  });
});

describe('a group without members', () => {
  it('is forgotten after ten minutes, and gets no earlier events if it returns', () => {
    join().become('left');
    join(['h b']).become('left');
    join(['h b']);
    join(['h b']).become('left');
    lab.pass(599_000);
    lab.emit();
    expect(() => lab.delivery.emitter.emit([], undefined, 'a')).toThrow(GwyhMessageTooLargeError);
    lab.pass(2_000);
    expect([lab.delivery.groups.throwIfUnrouted('a', []), lab.logs]).toEqual([
      undefined,
      [expect.stringContaining('"g" has had no member')],
    ]);
    expect(answer(join(), 5_000)).toEqual([1]);
  });

  it('is named once to each member that has joined or returned since', () => {
    const old = lab.add();
    lab.pass(5_000);
    join().become('left');
    const young = lab.add();
    const sendVacancies = () =>
      [old, young].map(each => (lab.delivery.groups.sendVacancies(each.id), each.take('groupsVacant').length));
    expect([sendVacancies(), young.become('up') ?? sendVacancies()]).toEqual([
      [0, 1],
      [0, 0],
    ]);
    young.become('down');
    young.become('up');
    expect(sendVacancies()).toEqual([0, 1]);
  });

  it('is forgotten early beyond 4,096 patterns', () => {
    const known = new KnownGroups(() => {});
    known.addVacancies(
      times(4_097, i => vacancy(i, `a.${i}`)).flatMap(each => [each, [...each, 'shop']]),
      0,
    );
    expect(known.forget(-Infinity)).toMatchObject([{ pattern: 'a.4096' }]);
  });
});

describe('a lookup', () => {
  let known;
  beforeEach(() => {
    known = new KnownGroups(() => {});
    known.addVacancies([vacancy(0), vacancy(0, 'b.*')], 0);
  });

  it('matches the zones, and a plain pattern literally', () => {
    expect(
      [['a'], ['a', ['us']], ['a', ['eu']], ['["a",["eu"]]'], ['b.c']].map(each => known.find(...each).length),
    ).toEqual([1, 0, 1, 0, 0]);
  });

  it('is cached, up to 1,024 of up to 256 characters', () => {
    const first = known.find('a');
    known.find('b');
    known.forget(-1);
    expect(known.find('a')).toBe(first);
    expect(known.find('x'.repeat(257))).not.toBe(known.find('x'.repeat(257)));
    times(1_024, i => known.find(`c.${i}`));
    expect(known.find('a')).toBe(first);
    expect(known.find('d')).not.toBe(known.find('d'));
  });
});

it('earlier events that do not fit the memory are reported to the emitter', () => {
  lab = new GroupLab({ maxSendQueueBytes: 10_000 });
  times(2, () => lab.emit('a', 6_000));
  expect([answer(join(), 100), lab.losses]).toMatchObject([[1], [{ reason: 'full' }]]);
});

it('a vacancy of one group does not limit the catch-up of another', () => {
  emitEachSecond(1);
  answer(join(['h b']), 0);
  [...lab.members.values()][0].become('left');
  expect(answer(join(), 2_000)).toEqual([1]);
});

it('an emitter that never learns all members stops polling', () => {
  lab = new GroupLab({ isReady: false });
  lab.add(null);
  lab.ready();
  lab.emit();
  lab.pass(60_000);
  expect(lab.isIdle).toBe(true);
});

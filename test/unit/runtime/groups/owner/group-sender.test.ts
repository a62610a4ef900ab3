import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Balancer } from '../../../../../lib/runtime/routing/load-balancing/load-balancer.js';
import { Topic } from '../../../../../lib/runtime/delivery/log/topic.js';
import { encodeNumber, FAILED } from '../../../../../lib/runtime/messaging/group-messages.js';
import { isPending, times } from '../../node-lab.js';
import { GroupLab } from '../group-lab.js';

const WORKER = { names: null, groups: ['g a', 'g b'] };
const RETRYING = { ...WORKER, handling: { attempts: [['g', 'a', false, 3]] } };
let lab, first, second;

function register(member) {
  for (const { id } of member.take('groupRegister')) member.send('groupRegistered', id, encodeNumber(0));
  lab.pass(0);
}

function finish(member, name = 'groupDone', body) {
  for (const { id } of member.take('groupEvent')) member.send(name, id, body);
  lab.pass(0);
}

/** Event 1 has made the emitter register with both members. */
function start(profile = WORKER, options) {
  lab = new GroupLab(options);
  [first, second] = times(2, () => lab.add(profile));
  lab.emit();
  register(first);
  register(second);
  finish(first);
  lab.pass(100);
}
beforeEach(() => start());

const got = member => member.take('groupEvent').map(({ sequence }) => sequence);
const losses = () => lab.losses.map(({ reason, mayHaveRun }) => [reason, mayHaveRun]);

describe('an event', () => {
  it.each([
    ['groupDone', undefined, []],
    ['groupDone', FAILED, [['failed', true]]],
    ['groupDropped', undefined, [['dropped', false]]],
    ['groupUnknown', undefined, [['memberLost', true]]],
  ])('ends with %s (%j) from its member', (name, body, lost) => {
    lab.emit();
    second.send(name, first.inbox[0].id, body);
    expect(lab.delivery.pending).toBe(1);
    finish(first, name, body);
    lab.pass(60_000);
    expect([losses(), lab.delivery.pending, first.inbox, second.inbox, lab.isIdle]).toEqual([lost, 0, [], [], true]);
  });

  it.each([
    ['is down', () => first.become('down')],
    ['is cut off', () => first.setPath('cut')],
    ['loses its stream', () => [first.discardStream()]],
    ['is silent while the emitter closes', () => [first.setPath('silent'), lab.releaseEvents(), lab.pass(2_500)]],
  ])('moves only if it was not transmitted to a member that %s', (_, act) => {
    lab.emit();
    first.isCongested = true;
    lab.emit();
    act();
    lab.pass(0);
    expect([got(second), first.take('groupWithdraw')]).toEqual([[3], []]);
  });

  it.each([
    ['is suspected', () => first.become('suspect')],
    [
      'is silent',
      () => [first.setPath('silent'), lab.pass(3_000), second.setPath('silent'), lab.emit(), lab.pass(100)],
    ],
    ['pauses while the emitter closes', () => [first.setPath('silent'), lab.releaseEvents(), lab.pass(2_400)]],
    ['answers while the emitter closes', () => [lab.releaseEvents(), lab.pass(3_000)]],
  ])('stays with a member that %s', (_, act) => {
    first.isCongested = true;
    lab.emit();
    act();
    expect(lab.delivery.metrics.groupEventsRerouted).toBe(0);
  });

  it('whose dead letter is stored waits 30 s for a member, but as long as earlier ones run', () => {
    lab.ownGroups.takesDeadLetters = () => true;
    lab.emit();
    for (const each of [first, second]) each.setPath('silent');
    lab.emit();
    lab.pass(40_000);
    finish(first);
    lab.pass(29_900);
    expect(losses()).toEqual([]);
    lab.pass(200);
    expect(losses()).toEqual([['noMember', false]]);
  });

  it.each(['a', 'b'])('of pattern %s does not overtake waiting ones', pattern => {
    for (const each of [first, second]) each.setPath('silent');
    for (const each of 'aa') lab.emit(each);
    first.setPath('responsive');
    lab.emit(pattern);
    lab.pass(50);
    expect(got(first)).toEqual([2, 3, 4]);
  });

  it.each([
    [false, [3]],
    [true, []],
  ])('waits behind a pattern whose only member is in another zone only during the join: %s', (isJoining, sent) => {
    for (const each of [first, second]) each.announce({ names: null, groups: ['g b'] });
    lab.addWorker(WORKER, { zone: 'us' });
    if (isJoining) lab.ready();
    lab.emit('a');
    lab.emit('b');
    expect(got(first)).toEqual(sent);
  });

  it('whose dead letter is stored is given up if memory is full', () => {
    start(WORKER, { maxSendQueueBytes: 10_000 });
    lab.ownGroups.takesDeadLetters = () => true;
    times(2, () => lab.emit('a', 6_000));
    expect([got(first), losses()]).toEqual([[2], [['full', false]]]);
  });

  it('is counted wherever it is when the emitter stops', () => {
    start(RETRYING);
    lab.emit();
    finish(first, 'groupDone', FAILED);
    lab.emit();
    first.isCongested = true;
    lab.emit();
    for (const each of [first, second]) each.setPath('silent');
    lab.emit();
    lab.delivery.stop();
    expect(losses()).toEqual([true, false, true, false].map(each => ['closed', each]));
    expect([lab.delivery.metrics.groupEventsInBackoff, first.take('groupWithdraw')]).toEqual([0, []]);
  });
});

describe('a member that refuses events', () => {
  it('is avoided for a moment', () => {
    lab.emit();
    finish(first, 'groupRefused');
    lab.emit();
    lab.pass(50);
    times(2, () => lab.emit());
    expect([got(second), got(first)]).toEqual([
      [2, 3],
      [4, 5],
    ]);
  });

  it('gets them again one at a time, in order', () => {
    second.become('left');
    times(4, () => lab.emit());
    first.inbox.reverse();
    finish(first, 'groupRefused');
    lab.pass(200);
    expect(first.inbox).toMatchObject([{ sequence: 2 }]);
    finish(first);
    expect(got(first)).toEqual([3, 4]);
  });

  it('keeps its limit until it is idle', () => {
    times(2, () => lab.emit());
    first.send('groupRefused', first.inbox.pop().id);
    lab.pass(200);
    lab.emit();
    finish(first);
    lab.pass(50);
    times(3, () => lab.emit());
    expect([got(second), got(first)]).toEqual([
      [3, 4],
      [5, 6, 7],
    ]);
  });
});

describe('further attempts', () => {
  beforeEach(() => {
    start(RETRYING);
    lab.emit();
  });

  it('alternate between the members after growing pauses', () => {
    finish(first, 'groupDone', FAILED);
    lab.pass(250);
    expect(second.inbox).toMatchObject([{ attempt: 2 }]);
    finish(second, 'groupDone', FAILED);
    lab.pass(499);
    expect(first.inbox).toEqual([]);
    lab.pass(1);
    finish(first, 'groupDone', FAILED);
    expect(losses()).toEqual([['failed', true]]);
  });

  it('start when the member is down', () => {
    first.become('down');
    lab.pass(250);
    expect([got(second), first.take('groupWithdraw').length]).toEqual([[2], 1]);
  });
});

describe('an emit', () => {
  it.each([
    [1_024, 1],
    [4, 2 ** 20],
  ])('waits while %i events of %i bytes are unfinished', async (count, bytes) => {
    const { groups } = lab.delivery;
    const emits = times(count, () => groups.emit(groups.known.find('a'), new Topic('', 'a'), Buffer.alloc(bytes)));
    expect(emits.findIndex(Boolean)).toBe(count - 1);
    finish(first);
    expect([await isPending(emits.at(-1)), lab.waits]).toEqual([
      false,
      [`"a" for queue group "g" at ${lab.nameOf(first)}`],
    ]);
  });

  it.each([
    ['has finished nothing for 5 s', () => lab.pass(5_000)],
    ['is silent', () => [first, second].map(each => each.setPath('silent'))],
  ])('waits for a group that %s only if memory is short', async (_, act) => {
    for (const isShort of [false, true]) {
      start(WORKER, isShort ? { maxSendQueueBytes: 5e6 } : {});
      lab.emit();
      act();
      expect(await isPending(lab.emit('a', 2 ** 22))).toBe(isShort);
    }
  });
});

describe('a registration', () => {
  beforeEach(() => {
    lab.renewStream(first);
    first.send('groupRegistered');
    lab.emit();
  });

  it('holds events for 100 ms, and then they go to another member', () => {
    lab.pass(99);
    expect([got(first), second.inbox]).toEqual([[], []]);
    lab.pass(1);
    expect(got(second)).toEqual([2]);
  });

  it('is not awaited before a request', () => {
    lab.delivery.sendBeforeRequest(first.id);
    expect(got(first)).toEqual([2]);
  });

  it('is repeated every 2.5 s unless it is still queued', () => {
    lab.pass(5_000);
    first.isCongested = true;
    lab.pass(5_000);
    expect(first.take('groupRegister')).toHaveLength(3);
  });

  it.each([
    [20, '20111111111111111000'],
    [3, '201'],
  ])('goes once to up to 16 of %i members, those of the same zone', (size, counts) => {
    lab = new GroupLab();
    const members = times(size, i => lab.add(WORKER, { zone: i === 1 ? 'us' : 'eu' }));
    lab.emit();
    lab.renewStream(members[0]);
    lab.pass(50);
    expect(members.map(({ inbox }) => inbox.length).join('')).toBe(counts);
  });

  it('for one group does not hold up another', () => {
    second.announce({ names: null, groups: ['h c'] });
    register(second);
    lab.emit('c');
    expect(got(second)).toEqual([3]);
  });
});

it('the balancer learns which events have failed', () => {
  const record = vi.spyOn(Balancer.prototype, 'record');
  onTestFinished(() => record.mockRestore());
  for (const answer of [['groupDone'], ['groupDone', FAILED], ['groupDropped']]) {
    lab.emit();
    finish(first, ...answer);
  }
  expect(record.mock.calls.map(([, outcome]) => outcome)).toEqual(['replied', 'failed', 'failed']);
});

it('an event does not wait behind the pattern of a silent member during the join', () => {
  second.announce({ names: null, groups: ['g b'] });
  first.setPath('silent');
  lab.ready();
  lab.emit('a');
  lab.emit('b');
  expect(got(second)).toEqual([3]);
});

it('an emit stops waiting when the member that has refused events has finished the rest', async () => {
  start(WORKER, { maxSendQueueBytes: 100_000 });
  lab.emit();
  const wait = lab.emit('a', 60_000);
  first.send('groupRefused', first.inbox.pop().id);
  lab.pass(0);
  finish(first);
  expect(await isPending(wait)).toBe(false);
});

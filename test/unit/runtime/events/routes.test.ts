import { beforeEach, describe, expect, it, vi } from 'vitest';
import { groupHandlerName } from '../../../../lib/runtime/messaging/group-messages.js';
import { Lab, times } from '../node-lab.js';

const VACANCY = [groupHandlerName('g', 'b').fullName, false, 'eu', 0];

let lab;
beforeEach(() => {
  lab = new Lab({ deliverToSelf: true });
  // The route of a node's first event expires at once.
  lab.emit('first');
});

const routeOf = (pattern, zones, routedAs = pattern) =>
  lab.delivery.emitter.addresser.address(Buffer.alloc(1), zones, pattern, routedAs).route;

/** Who gets an event. */
function receiversOf(...event) {
  const { audience, groups, isForSelf } = routeOf(...event);
  const listeners = audience.listeners.map(({ member }) => lab.members.get(member.id).host);
  return [...listeners, ...groups.map(({ group }) => group), ...(isForSelf ? ['self'] : [])];
}

const inAnyZones = () => [receiversOf('b'), receiversOf('b', ['eu'])];
const isKept = pattern => routeOf(pattern) === routeOf(pattern);
const addListener = () => lab.add({ names: ['b'] }, { host: 'listener' });
const joinGroup = () => lab.ownGroups.join([{ group: 'g', pattern: 'b', wildcards: false, attempts: 1 }], () => true);

describe('the next event of a pattern', () => {
  it.each([
    ['a new member', addListener, ['listener']],
    ['a member that has added the pattern', member => member.announce({ names: ['b'], epoch: 1 }), ['pod']],
    ['a new handler of this node', () => lab.listen(['b']), ['self']],
    ['a group that this node has joined', joinGroup, ['g']],
    ['a group that is now expected', () => lab.delivery.groups.expect([{ group: 'g', pattern: 'b' }]), ['g']],
    ['an absent group that a member has named', () => lab.delivery.groups.learnVacancies([VACANCY], lab.time), ['g']],
  ])('reaches %s', (_, change, receivers) => {
    const member = lab.add();
    expect(inAnyZones()).toEqual([[], []]);
    change(member);
    expect(inAnyZones()).toEqual([receivers, receivers]);
  });

  it.each([
    ['a member that has left', addListener, member => member.become('left')],
    ['a member that has removed the pattern', addListener, member => member.announce({ names: ['c'] })],
    ['a removed handler of this node', () => lab.listen(['b']), remove => remove()],
  ])('skips %s', (_, add, remove) => {
    const added = add();
    expect(receiversOf('b')).toHaveLength(1);
    remove(added);
    expect(receiversOf('b')).toEqual([]);
  });

  it.each([
    ['a member that is down', () => addListener().become('down')],
    ['a group without members', () => joinGroup()()],
  ])('skips %s once that is forgotten', (_, depart) => {
    depart();
    expect(receiversOf('b')).toHaveLength(1);
    lab.pass(601_000);
    expect(receiversOf('b')).toEqual([]);
  });

  it('is counted under a wildcard that a new handler has', () => {
    lab.emit('user.17');
    lab.parts.meters.learn({ kind: 'event', pattern: 'user.*', wildcards: true });
    lab.emit('user.17');
    expect(lab.parts.meters.emitted('user.*').count).toBe(1);
  });

  it('goes directly once the member list is confirmed', () => {
    lab = new Lab({ isReady: false });
    const member = lab.add();
    times(2, () => lab.emit());
    lab.ready();
    lab.pass(10_000);
    lab.emit();
    expect([lab.gossiped.length, member.takeEvents().length]).toEqual([2, 1]);
  });
});

it('a direct event follows the earlier gossip once its listener may want that', () => {
  const member = lab.add();
  lab.gossip('b');
  lab.emit();
  member.announce({ names: ['a', 'b'] });
  lab.emit();
  const [gossiped] = lab.gossiped;
  expect(member.take().map(({ after }) => after)).toEqual([0, gossiped]);
});

it('the first event of a node shares its topic with the next ones', () => {
  lab = new Lab();
  lab.add();
  times(2, () => lab.queueEvent());
  const batches = lab.sender.flush().filter(() => true);
  expect(batches.map(({ count, topics }) => [count, topics])).toEqual([[2, undefined]]);
});

it('events of one pattern have a route for each set of zones, and for each pattern in the payload', () => {
  addListener();
  const zones = ['eu'];
  expect([receiversOf('b'), receiversOf('b', zones), receiversOf('b', undefined, 'c')]).toEqual([
    ['listener'],
    ['listener'],
    [],
  ]);
  zones[0] = 'us';
  expect([receiversOf('b', zones), routeOf('b', ['eu']).zones]).toEqual([[], ['eu']]);
});

it('routes are kept, but neither those of long patterns nor any number of them', () => {
  expect([isKept('a'), isKept('x'.repeat(2_000))]).toEqual([true, false]);
  times(2_000, i => routeOf(`order.${i}`));
  expect([isKept('a'), isKept('b')]).toEqual([true, false]);
});

it('an event with an id in its pattern searches for its label only once', () => {
  lab.add({ names: [], wildcards: ['order.*'] });
  const search = vi.spyOn(lab.parts.meters, 'emitted');
  times(3, i => lab.emit(`order.${i}`));
  expect(search).toHaveBeenCalledTimes(3);
});

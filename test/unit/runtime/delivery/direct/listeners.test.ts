import { beforeEach, describe, expect, it, vi } from 'vitest';
import { Flag } from '../../../../../lib/runtime/delivery/messages/direct-messages.js';
import { CACHE_LANE } from '../../../../../lib/runtime/messaging/channels/channel.js';
import { CHANNEL, Lab, times, TOOL } from '../../node-lab.js';

let lab, parts, listener, bystander;
beforeEach(() => {
  lab = new Lab();
  ({ parts } = lab);
  [listener, bystander] = [lab.add({ lanes: ['', CHANNEL, CACHE_LANE] }), lab.add({ names: ['b'] })];
});
const burst = (count, zones) => times(count, () => lab.emit('a', 100_000, zones));
const senderOf = (member = listener) => lab.sender.audiences.listenerOf(member.id, '');

it('diagnostics are told of each change of the route', () => {
  const publish = vi.spyOn(parts.diagnostics, 'publish');
  lab.emit(null, 1, [CHANNEL]);
  listener.discardStream();
  lab.pass(1_000);
  listener.confirm(0, { lane: CHANNEL });
  times(2, () => listener.setPath('responsive'));
  listener.discardStream();
  const routes = ['probing', 'gossip', 'direct'].map(state => ({
    subject: 'route',
    member: listener.id,
    state,
    channel: 'news',
  }));
  expect(publish.mock.calls.flat().filter(({ subject }) => subject === 'route')).toEqual(routes);
});

it.each([
  [undefined, { content: 'event', isRestricted: false }],
  [['eu'], { content: 'event', isRestricted: true }],
  [[CACHE_LANE], { content: 'urgentEvent', isRestricted: false }],
])('an event for %j enters the stream with %j', (zones, fields) => {
  lab.emit(null, 1, zones);
  expect(listener.take()).toMatchObject([{ ...fields, isStable: true }]);
});

it('a retransmitted event has its age', () => {
  lab.emit();
  lab.pass(700);
  listener.confirm(0, { request: 'gap' });
  expect(listener.take().map(({ ageMs }) => ageMs)).toEqual([0, 700]);
});

it('a confirmation beyond the last event does not cover later ones', () => {
  lab.emit();
  listener.confirm(50);
  lab.emit();
  expect(listener.take().at(-1)).toMatchObject({ previous: 1, last: 2 });
});

it('the longest queue has its events and bytes', () => {
  burst(5);
  lab.emit('b');
  expect(lab.sender.longestQueue).toEqual({ waiting: 2, waitingBytes: 200_008 });
});

const hasPreambles = messages => messages.map(({ preambles }) => preambles !== undefined);

describe('preambles', () => {
  beforeEach(() => lab.sendAhead());

  it('precede events, but no poll, and no message of their own channel', () => {
    lab.emit();
    lab.sendAhead();
    lab.emit(null, 1, [CHANNEL]);
    listener.confirm(0, { request: 'idle' });
    expect(hasPreambles(listener.take())).toEqual([true, false, false]);
  });

  it('precede only the greeting of their own channel', () => {
    lab.emit();
    lab.emit(null, 1, [CHANNEL]);
    expect(hasPreambles(lab.add({ lanes: ['', CHANNEL] }).take('eventPositions'))).toEqual([false, true]);
  });

  it.each([
    ['a gossiped event', 1, () => lab.gossip()],
    ['a gossiped message of their channel', 0, () => lab.gossip(null, 1, [CHANNEL])],
    ['an event that goes around a silent path', 1, () => [lab.emit(), listener.setPath('silent'), lab.pass(1_000)]],
    ['a gossiped event that the full queue refuses', 0, () => [(lab.queue.isFull = () => true), lab.gossip()]],
  ])('are gossiped before %s %i times', (_, count, act) => {
    act();
    expect(bystander.take('preamble')).toHaveLength(count);
  });
});

describe('the open batch', () => {
  it.each([
    ['a reply to its listener', 1, () => lab.sender.sendBeforeReply(listener.id)],
    ['a reply to another member', 0, () => lab.sender.sendBeforeReply(bystander.id)],
    ['a request', 1, () => lab.sender.sendBeforeRequest(bystander.id)],
    ['a report', 1, () => bystander.confirm(0)],
    ['a change of members', 1, () => bystander.become('suspect')],
    ['a poll', 1, () => senderOf(bystander).poll(lab.time)],
    ['a review', 1, () => lab.pass(1_000)],
    ['a farewell', 1, () => lab.sender.sayFarewell(lab.time)],
    ['the count of a closing node', 1, () => lab.sender.countAwaited(lab.time)],
  ])('is sent before %s: %i', (_, count, act) => {
    lab.emit('b');
    lab.queueEvent();
    act();
    expect(listener.take().filter(each => each.count > 0 && !(each.flags & Flag.farewell))).toHaveLength(count);
  });

  it('needs no drain of its own, unlike a later message', () => {
    lab.queueEvent();
    lab.drains = 0;
    lab.sender.flush();
    expect(lab.drains).toBe(0);
    listener.confirm(0, { request: 'gap' });
    expect(lab.drains).toBe(1);
  });
});

it.each([
  ['keeps up', true, () => undefined],
  ['has full handlers', false, () => listener.confirm(0, { room: -1 })],
  ['is down', false, () => listener.become('down')],
  ['is probed', false, () => [listener.setPath('silent'), lab.pass(1_000)]],
  ['was left behind', false, () => senderOf().leaveBehind('slow')],
])('the backlog of a listener that %s flows: %s', (_, isFlowing, act) => {
  lab.emit();
  act();
  expect(senderOf().isFlowing).toBe(isFlowing);
});

it.each([
  [true, 1_500],
  [false, 20_000],
])('on a calm path (%s), old events may expire after %i ms of silence', (isCalm, ms) => {
  vi.spyOn(lab.pressure, 'isCalm').mockReturnValue(isCalm);
  listener.setPath('silent');
  expect([ms - 1, ms].map(after => senderOf().mayExpire(lab.time + after))).toEqual([false, true]);
});

it('an expired backlog loses its older half at once, and the loss is logged and counted', () => {
  const [undelivered, leftBehind] = [vi.spyOn(parts.undelivered, 'add'), vi.spyOn(lab.counters, 'countLeftBehind')];
  listener.setPath('silent');
  for (const ms of [15_000, 1, 14_999]) {
    lab.emit();
    lab.pass(ms);
  }
  expect([undelivered.mock.calls, senderOf().backlog.events, leftBehind.mock.calls.length]).toEqual([[[1], [1]], 1, 1]);
});

it('a shortage of CPU postpones only a repeated poll', () => {
  vi.spyOn(lab.pressure, 'deadline').mockReturnValue(Infinity);
  lab.emit();
  lab.pass(8_000);
  expect(listener.take().filter(({ flags }) => flags & Flag.report)).toHaveLength(1);
});

it('a member that joins after the first event is not judged for 10 s', () => {
  lab.emit();
  const late = senderOf(lab.add());
  expect([senderOf().isPaused(lab.time), ...[9_999, 10_000].map(ms => late.isPaused(lab.time + ms))]).toEqual([
    false,
    true,
    false,
  ]);
});

it.each([
  ['alone', 5, 5, () => undefined],
  ['beside one that stays', 5, 0, () => lab.add().confirm(0, { epoch: 0 })],
  ['after a confirmation of another one', 5, 0, () => lab.add(), other => other.confirm(5)],
])(
  'a listener that stops %s is logged with %i events, of which %i are undelivered',
  (_, logged, count, before, after) => {
    const stopped = vi.spyOn(lab.running.leftBehind, 'listenerStopped');
    const other = before();
    burst(5);
    after?.(other);
    listener.become('left');
    expect([stopped.mock.calls, lab.counters.broadcastsUndelivered]).toEqual([[[listener.id, logged]], count]);
  },
);

it('a tool that stops is not logged', () => {
  const stopped = vi.spyOn(lab.running.leftBehind, 'listenerStopped');
  const tool = lab.add({ names: ['c'] }, TOOL);
  times(5, () => lab.emit('c', 100_000));
  tool.become('left');
  expect([stopped.mock.calls, lab.sender.log.waiting]).toEqual([[], 0]);
});

it('a closing node counts its unconfirmed events as undelivered', () => {
  times(2, () => lab.emit());
  expect([lab.sender.discardUnconfirmed(), lab.counters.broadcastsUndelivered]).toEqual([2, 2]);
});

it('events count as unheard only while there is no link', () => {
  const unheard = vi.spyOn(lab.counters, 'countUnheard');
  lab.emit();
  for (const each of [listener, bystander]) each.become('down');
  lab.queueEvent();
  lab.emit();
  expect(unheard.mock.calls).toEqual([[2]]);
});

it.each([
  ['is there', true, () => undefined],
  ['is down', false, tool => tool.become('down')],
  ['has left', false, tool => tool.become('left')],
  ['has dropped its tag', false, tool => Object.assign(tool, { tags: {} }).announce()],
])('a tool that %s counts as a visitor: %s', (_, hasVisitors, act) => {
  act(lab.add({}, TOOL));
  expect(lab.sender.audiences.hasVisitors).toBe(hasVisitors);
});

it.each([
  ['an event', () => lab.emit()],
  ['an event for a service', () => lab.sender.audiences.findService({ service: 'shop', pattern: 'a' }, lab.time)],
  ['a change of members', () => lab.add()],
])('%s forgets a member that has been down for ten minutes', (_, act) => {
  listener.become('down');
  const isKnownAfter = ms => [lab.pass(ms), act(), lab.sender.audiences.get(listener.id) !== undefined][2];
  expect([599_999, 1].map(isKnownAfter)).toEqual([true, false]);
});

it.each([
  ['names the pattern', true, {}, {}],
  ['names another pattern', false, { names: ['b'] }, {}],
  ['belongs to another service', false, {}, { service: 'billing' }],
  ['listens to all, and is still starting', true, { names: 'all' }, {}],
  ['listens to all, and is a tool', false, { names: 'all' }, TOOL],
  ['listens to all, and has only groups', false, { names: 'all', groups: ['g a'] }, {}],
  [
    'listens to all, and handles the pattern',
    true,
    { names: 'all', handling: { plain: { names: ['a'], wildcards: [] } } },
    {},
  ],
  [
    'listens to all, and handles another',
    false,
    { names: 'all', handling: { plain: { names: ['b'], wildcards: [] } } },
    {},
  ],
])('an event for a service goes to a new member that %s: %s', (_, isListener, profile, fields) => {
  const find = () => lab.sender.audiences.findService({ service: 'shop', pattern: 'a' }, lab.time).audience.listeners;
  find();
  lab.add(profile, fields);
  expect(find()).toHaveLength(1 + Number(isListener));
});

it('gossip around a silent path is not throttled while the node closes', () => {
  times(10, () => lab.emit('a', 1_000));
  listener.setPath('silent');
  lab.pass(1_000);
  listener.confirm(1);
  listener.take();
  lab.beginLeave();
  expect(listener.takeEvents().at(-1)).toBe(10);
});

it('a listener that adds two patterns before it answers is greeted with the first epoch', () => {
  lab.emit();
  listener.announce({ names: ['a', 'b'], epoch: 1 });
  listener.announce({ names: ['a', 'b', 'c'], epoch: 2 });
  listener.confirm(1, { epoch: 1 });
  lab.pass(3_000);
  expect(listener.take('eventPositions').map(({ knownEpoch }) => knownEpoch)).toEqual([0, 0, 0]);
});

it.each([
  ['left', 0],
  ['down', 2],
])('invalidations for the last member, which is %s, are counted, and %i are logged', (state, count) => {
  const logged = vi.spyOn(parts.undelivered, 'add');
  bystander.become('left');
  times(2, () => lab.emit(null, 1, [CACHE_LANE]));
  listener.become(state);
  lab.pass(40_000);
  expect(lab.counters.broadcastsUndelivered).toBe(2);
  expect(logged.mock.calls.reduce((sum, [events]) => sum + events, 0)).toBe(count);
});

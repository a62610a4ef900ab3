import { beforeEach, describe, expect, it } from 'vitest';
import { GwyhQueueFullError } from '../../../../../lib/shared/errors.js';
import { Flag } from '../../../../../lib/runtime/delivery/messages/direct-messages.js';
import { CHANNEL, isPending, Lab, times, TOOL } from '../../node-lab.js';

let lab, listener, bystander;
function start(options, profile, fields) {
  lab = new Lab(options);
  [listener, bystander] = [lab.add(profile, fields), lab.add({ names: ['b'] })];
}
beforeEach(() => start());

/** Three of these events fill the first window, and an emit waits from the fourth on. */
const burst = (count, pattern = 'a') => times(count, () => lab.emit(pattern, 100_000)).at(-1);
const flagged = flag => listener.take().filter(({ flags }) => flags & flag);
const takeWarnings = () => flagged(Flag.late).filter(({ previous }) => previous > 0);
const takeReminders = () =>
  listener.take('eventPositions').map(({ positions }) => positions.map(({ sequence }) => sequence));

describe('the window', () => {
  it('starts at 256 KiB, and follows what was confirmed in the last second', () => {
    burst(30);
    expect(listener.take().map(({ flags }) => flags & (Flag.first | Flag.more))).toEqual([Flag.first, 0, 0, Flag.more]);
    listener.confirm(3);
    expect(flagged(Flag.more)).toHaveLength(3);
    lab.pass(500);
    listener.confirm(6);
    expect(listener.takeEvents()).toHaveLength(6);
    lab.pass(1_000);
    listener.confirm(10);
    expect(listener.takeEvents()).toHaveLength(2);
  });

  it('holds at most 16,384 events, and a report is requested for every 2,048', () => {
    times(16_448, () => lab.queueEvent(null, 0));
    expect([lab.sender.longestQueue.waiting, flagged(Flag.report).length]).toEqual([64, 8]);
  });

  it('is shut while the handlers are short of memory, unless the emitter closes', () => {
    lab.emit();
    listener.confirm(0, { room: -1 });
    lab.emit();
    listener.confirm(0, { room: -1, request: 'gap' });
    expect(listener.take()).toMatchObject(times(2, () => ({ last: 1, ackDelay: 'delayed' })));
    lab.beginLeave();
    expect(listener.take()).toMatchObject([{ last: 2, ackDelay: 'normal' }, { count: 0 }]);
  });
});

describe('a listener', () => {
  it('is polled once after the last event', () => {
    lab.emit();
    lab.emit('b');
    listener.confirm(1);
    bystander.become('left');
    lab.pass(2_000);
    expect(flagged(Flag.report)).toEqual([]);
    lab.drains = 0;
    lab.pass(60_000);
    expect([listener.take(), lab.drains, lab.isIdle]).toMatchObject([
      [{ count: 0, previous: 1, last: 2, flags: Flag.first | Flag.report }],
      1,
      true,
    ]);
  });

  it('is asked for a report after 2 s or 16 KiB', () => {
    lab.emit();
    lab.pass(2_000);
    lab.emit();
    lab.emit();
    lab.emit('a', 16_384);
    expect(flagged(Flag.report).map(({ last }) => last)).toEqual([2, 4]);
  });

  it('that expects events is told how far they have been sent', () => {
    lab.gossip();
    burst(3);
    burst(1);
    listener.take();
    listener.confirm(0, { request: 'idle' });
    expect(listener.take()).toMatchObject([{ count: 0, last: 4, after: 0, flags: Flag.report | Flag.more }]);
  });

  it('is forewarned of events that have waited 4 s, and warned every 4 s from 9 s on, ahead of them', () => {
    lab.emit();
    lab.pass(3_999);
    expect(listener.take().filter(({ lane }) => lane === 0)).toEqual([]);
    lab.pass(5_000);
    expect(flagged(Flag.late)).toMatchObject(times(5, () => ({ previous: 0, last: 1, lane: 0 })));
    lab.pass(8_000);
    expect(takeWarnings()).toMatchObject(times(2, () => ({ previous: 1, lane: 0 })));
  });

  it('gets only the notice of an event above its limit', () => {
    start({}, { maxBytes: 1_024 });
    lab.queueEvent('a', 1_024);
    lab.emit('a', 1_024);
    lab.emit('a', 1_024);
    lab.emit('a', 1_025);
    expect(listener.take().map(({ payloads, flags }) => [payloads.length, flags & Flag.tooLarge])).toEqual([
      [2_056, 0],
      [1_028, 0],
      [0, Flag.tooLarge],
    ]);
  });

  it('gets its unconfirmed events again only if its stream was discarded', () => {
    lab.emit();
    lab.emit();
    listener.confirm(1);
    listener.take();
    listener.setPath('silent');
    listener.setPath('responsive');
    listener.become('suspect');
    expect(listener.take()).toEqual([]);
    listener.discardStream();
    listener.confirm(2);
    listener.discardStream();
    expect(listener.take()).toMatchObject([{ last: 2, count: 1 }]);
  });

  it('gets the events from while it was down', () => {
    listener.become('down');
    bystander.setPath('silent');
    lab.emit();
    listener.announce({ names: null });
    lab.pass(5_000);
    expect([listener.inbox, lab.sender.longestQueue.waiting]).toEqual([[], 0]);
    listener.announce();
    listener.become('up');
    expect(listener.take()).toMatchObject([{ count: 1, isGossiped: false }]);
  });

  it('cannot report on a lane without events, or without listening', () => {
    start({}, { lanes: [CHANNEL] });
    lab.emit();
    for (const lane of ['', CHANNEL]) listener.confirm(1, { lane, request: 'idle' });
    bystander.become('left');
    bystander.confirm(1, { request: 'idle' });
    bystander.discardStream();
    expect([listener.inbox, bystander.inbox]).toEqual([[], []]);
  });

  it.each([
    ['waiting events', () => burst(5), 1],
    ['gossip', () => lab.gossip(), 1],
    ['old gossip', () => [lab.gossip(), lab.pass(1_000), burst(5, 'b')], 0],
    ['nothing', () => undefined, 0],
  ])('is polled once before requests that could overtake events: %s', (_, act, polls) => {
    act();
    listener.take();
    times(2, () => lab.sender.sendBeforeRequest(listener.id));
    expect(listener.take()).toHaveLength(polls);
  });
});

describe('an emit', () => {
  it.each([
    ['confirms', () => listener.confirm(3)],
    ['is down', () => listener.become('down')],
    ['leaves', () => listener.become('left')],
    ['stops listening', () => listener.announce({ names: null })],
  ])('waits above 256 KiB until the listener %s', async (_, act) => {
    expect(await isPending(burst(3))).toBe(false);
    const wait = burst(1);
    expect(await isPending(wait)).toBe(true);
    act();
    expect([await isPending(wait), lab.leftBehind, lab.waits]).toEqual([
      false,
      [],
      [expect.stringMatching(/^"a" for "shop" on "pod"/)],
    ]);
  });

  it('waits above 64 KiB after half a second', async () => {
    burst(1);
    lab.pass(500);
    expect(await isPending(burst(1))).toBe(true);
  });

  it('does not wait below what the listener took in the last second', async () => {
    burst(8);
    listener.confirm(8);
    expect(await isPending(burst(8))).toBe(false);
  });

  it.each([
    [0, 15],
    [1, 0],
  ])('waits for full handlers %i ms after a check, from event %i on', async (ms, first) => {
    lab.emit();
    listener.confirm(1, { waiting: 200, room: 0 });
    lab.pass(ms);
    expect(await Promise.all(times(18, () => isPending(lab.queueEvent())))).toEqual(times(18, i => i >= first));
  });

  it.each([
    [1, false],
    [0.5, true],
  ])('at a handler utilization of %d waits again for handlers that finish nothing: %s', async (utilization, waits) => {
    lab.load = { utilization };
    burst(1);
    listener.confirm(1, { waiting: 200, room: 0 });
    burst(1);
    lab.pass(1_000);
    expect(await isPending(burst(1))).toBe(waits);
  });

  it('never waits for a tool, which alone is told so', async () => {
    start({}, {}, TOOL);
    expect([await isPending(burst(5)), lab.leftBehind, lab.sender.longestQueue.waiting]).toEqual([false, [], 0]);
    listener.confirm(3);
    expect(flagged(Flag.behind)).toHaveLength(2);
  });

  it('does not wait for a silent listener, or for what piled up in the silence', async () => {
    listener.setPath('silent');
    lab.pass(1_500);
    expect([await isPending(burst(5)), lab.leftBehind]).toEqual([false, ['silent']]);
    listener.setPath('responsive');
    listener.confirm(0);
    expect([await isPending(burst(5)), await isPending(burst(1))]).toEqual([false, true]);
  });
});

function race({ fields, last = 20, report, act } = {}) {
  const fast = lab.add({}, fields);
  act?.(fast);
  burst(20);
  fast.confirm(last, report);
  listener.confirm(1);
  lab.pass(1_000);
  fast.become('left');
}

describe('a slow listener', () => {
  it.each([
    ['a tool', { fields: TOOL }],
    ['busy', { report: { isBusy: true } }],
    ['as slow', { last: 1 }],
    ['not the one that has paused', { act: () => listener.setPath('silent') }],
    ['back from a silence', { act: fast => [fast.setPath('silent'), lab.pass(1_500)] }],
  ])('is followed if the other is %s', (_, how) => {
    race(how);
    expect(lab.leftBehind).not.toContain('slow');
  });

  it.each([
    [20, {}, true],
    [19, {}, false],
    [20, { waiting: 1 }, false],
    [20, { room: 5 }, false],
  ])(
    'is left behind, and after confirming %i of 20 with %j sets the pace again: %s',
    async (last, report, setsPace) => {
      race();
      listener.confirm(last, report);
      lab.pass(1_000);
      expect([await isPending(burst(22)), lab.leftBehind]).toEqual([setsPace, ['slow']]);
    },
  );

  it('loses events after 30 s only if it was left behind, and is told of the gap', () => {
    race();
    burst(5, 'b');
    lab.pass(28_000);
    expect(lab.sender.log.waiting).toBe(18);
    lab.pass(1_000);
    listener.take();
    times(2, () => listener.confirm(4));
    expect([lab.sender.log.waiting, listener.take()]).toMatchObject([2, [{ count: 0, previous: 20 }]]);
    lab.pass(3_000);
    expect(listener.take()).toHaveLength(1);
  });
});

describe('a full send queue', () => {
  beforeEach(() => start({ maxSendQueueBytes: 1_000_000 }));
  it('refuses events only for the listener that fills it', () => {
    const tool = lab.add({ names: ['c'] }, TOOL);
    lab.emit('c');
    burst(12);
    expect(() => burst(1)).toThrow(GwyhQueueFullError);
    burst(3, 'b');
    lab.emit('b', 50_000);
    lab.emit('c', 2_000_000);
    expect(tool.takeEvents()).toHaveLength(2);
  });

  it('keeps a reserve for small backlogs', () => {
    burst(3, 'b');
    burst(12);
    lab.emit('a', 85_000);
    times(5, () => lab.emit('b', 10_000));
    expect(() => lab.emit('b', 10_000)).toThrow(GwyhQueueFullError);
  });

  it.each([
    [6, false],
    [10, true],
  ])('prolongs the wait of %i events: %s', async (count, isProlonged) => {
    const waits = [burst(count), (burst(3, 'b'), lab.emit('b', 2_000))];
    lab.pass(1_000);
    expect(await Promise.all(waits.map(isPending))).toEqual([isProlonged, false]);
  });

  it.each([
    ['down', [], () => listener.become('down')],
    ['silent', ['silent'], () => [burst(1), listener.setPath('silent'), lab.pass(1_500)]],
    ['overloaded', ['slow'], () => times(2, () => [burst(5), lab.pass(500)])],
  ])('drops the oldest events of a listener that is %s', (_, reasons, act) => {
    lab.add({ names: ['c'] }).become('down');
    lab.emit('c');
    act();
    burst(13);
    expect(lab.leftBehind).toEqual(reasons);
    expect(lab.counters.broadcastsUndelivered).toBeGreaterThan(4);
    const small = [...lab.members.values()].at(-1);
    small.take();
    small.become('up');
    expect(small.takeEvents()).toEqual([1]);
  });

  it('does not count what a tool loses', () => {
    lab.add({ names: ['c'] }, TOOL);
    burst(20, 'c');
    expect(lab.counters.broadcastsUndelivered).toBe(0);
  });
});

it.each([
  ['leaves', 0, {}, () => undefined],
  ['leaves as the last member', 1, {}, () => bystander.become('left')],
  ['fails', 1, {}, () => listener.become('down')],
  ['is a tool and fails', 0, TOOL, () => listener.become('down')],
  ['acknowledges it and fails', 0, { isAcknowledged: true }, () => [lab.pass(1_000), listener.become('down')]],
  ['fails and loses its stream', 1, { isAcknowledged: true }, () => [listener.become('down'), lab.pass(1_000)]],
])('an event whose listener %s counts as %i undelivered', (_, count, fields, act) => {
  start({}, {}, fields);
  lab.emit();
  act();
  listener.become('left');
  lab.pass(30_000);
  expect(lab.counters.broadcastsUndelivered).toBe(count);
});

it('a tool that is cut off too does not hide an undelivered event', () => {
  const tool = lab.add({}, TOOL);
  lab.emit();
  for (const each of [listener, tool]) each.become('down');
  lab.pass(30_000);
  expect(lab.counters.broadcastsUndelivered).toBe(1);
});

it('the confirmation of a tool does not count', () => {
  const tool = lab.add({}, { ...TOOL, isAcknowledged: true });
  lab.emit();
  lab.pass(1_000);
  tool.confirm(1);
  expect(lab.sender.discardUnconfirmed()).toBe(1);
});

const takeNotices = () =>
  listener
    .take()
    .filter(({ isGossiped }) => isGossiped)
    .map(({ last, count }) => (count ? last : 'poll'));

describe('around a silent path', () => {
  beforeEach(() => {
    times(3, () => lab.emit('a', 1_000));
    lab.pass(500);
    listener.setPath('silent');
  });

  it('gossip carries 1 KiB after a second, and again every 5 s', () => {
    expect([500, 1_000, 4_000, 1_000].map(ms => (lab.pass(ms), burst(1), takeNotices()))).toEqual([
      [],
      [1, 'poll'],
      [],
      [1, 'poll'],
    ]);
  });

  it('gossip waits ten seconds if relays can be tried', () => {
    lab.canRelay = true;
    expect([9_500, 1_000].map(ms => (lab.pass(ms), takeNotices()))).toEqual([[], [1, 'poll']]);
  });

  it('gossip carries no events for a minute after congestion', () => {
    lab.pressure.congestedAt = lab.now() - 50_000;
    expect([9_000, 1_500].map(ms => (lab.pass(ms), takeNotices()))).toEqual([[], [1, 'poll']]);
  });

  it('gossip doubles what it has carried each second', () => {
    times(20, () => lab.emit('a', 1_000));
    lab.pass(1_500);
    takeNotices();
    const lastSent = times(4, () => {
      listener.confirm(1);
      const last = takeNotices().findLast(each => each !== 'poll');
      lab.pass(1_000);
      return last;
    });
    expect(lastSent).toEqual([3, 4, 6, 10]);
  });

  it('gossip carries the rest while the listener answers', async () => {
    lab.pass(1_500);
    takeNotices();
    listener.confirm(1);
    expect(takeNotices()).toEqual([2, 3]);
    listener.confirm(2);
    listener.discardStream();
    expect(times(3, () => (lab.pass(1_000), takeNotices()))).toEqual([['poll'], [], [3, 'poll']]);
    listener.confirm(3);
    expect(await isPending(burst(4))).toBe(true);
  });

  it('the direct path takes over where its stream ended', () => {
    lab.pass(1_500);
    listener.confirm(1);
    lab.emit();
    listener.take();
    listener.setPath('responsive');
    expect(listener.take()).toMatchObject([{ previous: 3, count: 1, isGossiped: false }]);
  });

  it('a listener that returns is polled, and gets time to catch up', () => {
    lab.pass(10_000);
    listener.take();
    listener.setPath('responsive');
    expect(listener.take()).toMatchObject([{ count: 0, isGossiped: false }]);
    lab.pass(8_000);
    expect(takeWarnings()).toEqual([]);
  });

  it('a member that is down is reminded once, and not probed', () => {
    listener.take();
    listener.become('down');
    lab.pass(500);
    expect(listener.inbox).toHaveLength(1);
    expect(takeReminders()).toEqual([[3]]);
    listener.confirm(0);
    listener.setPath('responsive');
    lab.pass(60_000);
    expect([listener.inbox, lab.isIdle, lab.counters.broadcastsUndelivered]).toEqual([[], true, 3]);
  });

  it('nothing is gossiped until a second after another instance is heard', () => {
    lab.add(null, { isObserver: true });
    listener.path = 'responsive';
    bystander.setPath('silent');
    lab.pass(3_500);
    bystander.setPath('responsive');
    expect(times(2, () => (lab.pass(1_000), takeNotices()))).toEqual([[], [1, 'poll']]);
  });
});

describe('a new listener', () => {
  it('gets the wanted events since the time that it names, before later ones', () => {
    lab.emit();
    lab.pass(10);
    lab.emit();
    lab.emit('b');
    lab.emit(null, 1, [CHANNEL]);
    const late = lab.add();
    lab.emit();
    late.confirm(0);
    expect(late.inbox).toMatchObject([
      { type: 'greeting', knownEpoch: -1, sentAt: lab.time, after: 0, ackDelay: 'normal' },
    ]);
    late.confirm(0, { epoch: 0, since: lab.time });
    late.confirm(0, { epoch: 0, since: 0 });
    expect(late.takeEvents()).toEqual([2, 4]);
  });

  it.each([{ since: 0, baseline: 2 }, { gossiped: 2 }])('gets the events after its first gossip: %j', answer => {
    lab.emit();
    lab.gossip();
    lab.emit();
    const late = lab.add();
    late.confirm(0, { epoch: 0, ...answer });
    expect(late.takeEvents()).toEqual([4]);
  });

  it.each([
    [0, 1],
    [30_000, 0],
  ])('that began to listen %i ms after an expired event sees a gap of %i', (ms, previous) => {
    const since = lab.time + ms;
    lab.emit();
    listener.confirm(1);
    lab.pass(30_000);
    lab.emit();
    const late = lab.add();
    late.confirm(0, { epoch: 0, since });
    expect(late.take()).toMatchObject([{ previous, last: 2 }]);
  });

  it('sees no gap for events that only its backlog holds', () => {
    start({ cacheBytes: 1_000 });
    lab.emit();
    const late = lab.add();
    burst(1);
    late.confirm(0, { epoch: 0, since: 0 });
    expect(late.takeEvents()).toEqual([2]);
  });

  it('is greeted until it answers, and only if it may lack events', () => {
    lab.emit();
    listener.announce();
    const members = [lab.add(), lab.add({ names: ['c'] }), listener];
    lab.pass(6_000);
    expect(members.map(each => each.take('eventPositions').length)).toEqual([3, 0, 0]);
  });

  it('of a further pattern gets nothing twice', () => {
    lab.emit();
    lab.emit('b');
    listener.confirm(1);
    listener.take();
    listener.announce({ names: ['a', 'b'], epoch: 1 });
    listener.confirm(1, { epoch: 1, since: 0 });
    expect(listener.take()).toMatchObject([{ last: 2, epoch: 1 }]);
  });

  it('behind a silent path is greeted by gossip', () => {
    lab.emit();
    listener.setPath('silent');
    lab.pass(1_000);
    listener.take();
    listener.announce({ names: ['c'], epoch: 1 });
    lab.pass(1_000);
    expect(listener.inbox).toMatchObject([
      { isGossiped: true, type: 'greeting', knownEpoch: 0, sentAt: lab.time, after: 0 },
    ]);
  });
});

describe('a backlog', () => {
  it('of a followed listener does not expire', () => {
    burst(5);
    lab.pass(60_000);
    listener.confirm(3);
    expect([listener.takeEvents(), lab.leftBehind]).toEqual([[1, 2, 3, 4, 5], []]);
  });

  it('of a silent listener expires, and the listener is still probed', () => {
    lab.emit();
    listener.setPath('silent');
    lab.pass(31_000);
    listener.take();
    lab.pass(5_000);
    expect([lab.leftBehind, listener.take()]).toMatchObject([['silent'], [{ count: 0, previous: 1 }]]);
  });

  it('is sent again from a reported gap', () => {
    times(2, () => lab.emit());
    listener.confirm(1, { request: 'gap' });
    expect(listener.takeEvents()).toEqual([1, 2, 2]);
  });

  it('that has expired at a member that is down is announced once gossip works', () => {
    lab.emit();
    listener.take();
    listener.become('down');
    bystander.setPath('silent');
    lab.pass(40_000);
    bystander.setPath('responsive');
    lab.pass(5_000);
    expect([takeReminders(), lab.isIdle]).toEqual([[[1]], true]);
  });

  it('is not copied for the stream, even if a batch needs fragments', () => {
    lab.emit();
    burst(1);
    expect(listener.take().map(({ prefix }) => prefix.length > 0)).toEqual([true, true]);
  });
});

describe('a poll', () => {
  it('is not repeated once it is answered', () => {
    lab.emit();
    lab.pass(5_900);
    listener.confirm(1);
    lab.pass(10_000);
    expect(flagged(Flag.report)).toHaveLength(1);
  });

  it('that is not answered is repeated with the next event', () => {
    lab.emit();
    listener.confirm(1);
    lab.pass(5_000);
    listener.take();
    lab.emit();
    expect(flagged(Flag.report)).toHaveLength(1);
  });

  it.each([
    [false, 1],
    [true, 0],
  ])('names the last gossiped event unless that is queued: %s', (areLinksFull, after) => {
    lab.areLinksFull = areLinksFull;
    lab.gossip();
    listener.confirm(0, { request: 'idle' });
    expect(listener.take()).toMatchObject([{ after }]);
  });

  it.each([
    ['is down', () => listener.become('down')],
    ['is being probed', () => [listener.setPath('silent'), lab.pass(1_000)]],
  ])('is not sent to a member that %s', (_, act) => {
    lab.emit();
    act();
    listener.take();
    lab.beginLeave();
    expect(listener.take()).toEqual([]);
  });
});

it('a listener that was left behind is not followed before it has confirmed its gap', async () => {
  race();
  lab.pass(30_000);
  listener.confirm(4);
  expect(await isPending(burst(5))).toBe(false);
});

it('a member that is down is not probed again when its stream is discarded', () => {
  lab.emit();
  listener.become('down');
  lab.pass(1_000);
  listener.take();
  listener.setPath('responsive');
  listener.discardStream();
  lab.pass(10_000);
  expect(listener.take()).toEqual([]);
});

it('a new listener sees a gap for expired events of more patterns than the log remembers', () => {
  start({ cacheBytes: 1 });
  lab.emit('c.first');
  const late = lab.add({ wildcards: ['c.*'] });
  times(1_024, i => lab.emit(`c.${i}`));
  late.confirm(0, { epoch: 0, since: 0 });
  expect(late.take()[0].previous).toBeGreaterThan(0);
});

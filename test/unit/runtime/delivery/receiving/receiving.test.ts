import { beforeEach, describe, expect, it } from 'vitest';
import { Flag, QUEUED } from '../../../../../lib/runtime/delivery/messages/direct-messages.js';
import { settledIdOf } from '../../../../../lib/runtime/delivery/messages/positions-messages.js';
import { Kind } from '../../../../../lib/runtime/messaging/messages.js';
import { CHANNEL, encodeEvent, Lab, times } from '../../node-lab.js';

let lab, emitter;
function start(options) {
  lab = new Lab(options);
  emitter = lab.add();
}
beforeEach(() => start());

const reports = () => emitter.take('eventProgress');
const poll = (last, more) => emitter.sendEvent(last, { count: 0, flags: Flag.report, ...more });

/** Lets a minute pass, and returns the seconds in which `missed` was raised. */
function awaitMissed() {
  lab.pass(100);
  return times(60, second => {
    const found = lab.missed.splice(0).map(({ reason }) => `${reason} after ${second} s`);
    lab.pass(1_000);
    return found;
  }).flat();
}

describe('direct events', () => {
  it('are delivered once, and confirmed on request', () => {
    times(2, () => emitter.sendEvent(2, { count: 2 }));
    expect(reports()).toEqual([]);
    emitter.sendEvent(3, { flags: Flag.report });
    expect(awaitMissed()).toEqual([]);
    expect(reports()).toMatchObject([{ last: 3, isGossiped: false }]);
    expect([lab.delivered, lab.leftBehind, lab.isIdle]).toEqual([['d1', 'd2', 'd3'], [], true]);
  });

  it('are confirmed by gossip if they came that way', () => {
    emitter.isByNotice = true;
    poll(0);
    expect(reports()).toMatchObject([{ isGossiped: true }]);
  });

  it('are confirmed once by a closing node, to emitters that are still there', () => {
    const gone = lab.add();
    for (const each of [emitter, gone]) each.sendEvent(1);
    gone.become('left');
    times(2, () => lab.delivery.receiver.confirmAll());
    expect([reports().length, gone.inbox]).toEqual([1, []]);
  });

  it('are ignored in a lane without listeners', () => {
    emitter.sendEvent(1, { lane: CHANNEL });
    emitter.sendPositions({ a: 1 }, { lane: CHANNEL });
    expect([lab.delivered, awaitMissed()]).toEqual([[], []]);
  });

  it('after a gap are requested once, and again with each poll', () => {
    emitter.sendEvent(2);
    emitter.sendEvent(3);
    poll(3);
    expect(reports().map(({ request }) => request)).toEqual(['gap', 'gap']);
    lab.pass(2_300);
    expect([lab.delivered, reports().map(({ request }) => request)]).toEqual([[], ['idle', 'idle']]);
  });

  it.each(['', CHANNEL])('follow the report of those that the emitter has dropped, in lane %j', lane => {
    lab.node.channel('news');
    lab.listen(['a'], lane);
    emitter.sendEvent(4, { flags: Flag.first | Flag.behind, lane, epoch: 1 });
    expect([lab.delivered, lab.leftBehind, lab.drops]).toEqual([['!', 'd4'], ['self'], ['segment_lost']]);
    expect(lab.missed).toEqual([
      { reason: 'lost', count: 3, origin: { id: emitter.id, zone: 'eu' }, channel: lane || null },
    ]);
  });

  it('for an outdated interest are answered with the profile, once', () => {
    lab.listen(['a', 'b']);
    emitter.sendEvent(1);
    emitter.sendEvent(2);
    expect([lab.delivered, emitter.profilesReceived, awaitMissed()]).toEqual([[], 1, ['delayed after 9 s']]);
  });

  it('are refused above maxMessageBytes, which is no limit for a batch', () => {
    start({ maxMessageBytes: 100 });
    emitter.sendEvent(2, { count: 2, bytes: 100 });
    emitter.sendEvent(3, { bytes: 101 });
    emitter.sendEvent(4, { flags: Flag.tooLarge, payloads: Buffer.alloc(0) });
    expect([lab.delivered, lab.drops]).toEqual([
      ['d1', 'd2'],
      ['message_refused', 'message_refused'],
    ]);
    expect(lab.missed).toMatchObject(times(2, () => ({ reason: 'too_large' })));
  });
});

describe('missed', () => {
  it.each([
    ['a gap', 'delayed after 9 s', () => emitter.sendEvent(2)],
    ['an event for an outdated interest', 'delayed after 9 s', () => [lab.listen(['b']), emitter.sendEvent(1)]],
    ['a poll after a gap', 'delayed after 25 s', () => poll(2)],
    ['a poll for an outdated interest', 'delayed after 25 s', () => [lab.listen(['b']), poll(0)]],
    ['held-back events', 'delayed after 25 s', () => emitter.sendEvent(1, { flags: Flag.more })],
    [
      'a greeting by gossip',
      'delayed after 25 s',
      () => [(emitter.isByNotice = true), emitter.sendPositions({}, { greeting: [-1, 0] })],
    ],
    ['the notice of a delay', 'delayed after 0 s', () => poll(1, { flags: Flag.late })],
    [
      'a position',
      'delayed after 9 s',
      () => [emitter.sendEvent(1), lab.listen(['a', 'b']), emitter.sendPositions({ a: 2, b: 1 })],
    ],
    [
      'a repeated position',
      'delayed after 5 s',
      () => times(2, () => [emitter.sendPositions({ a: 1 }), lab.pass(2_000)]),
    ],
    [
      'a position after a long wait',
      'delayed after 9 s',
      () => [poll(2), lab.pass(20_000), emitter.sendPositions({ a: 1 })],
    ],
    [
      'a position while a batch is held',
      'delayed after 4 s',
      () => [emitter.sendEvent(2, { previous: 0, after: 1 }), lab.pass(5_000), emitter.sendPositions({})],
    ],
    [
      'a gap that has begun to close',
      'delayed after 9 s',
      () => [emitter.sendEvent(3), lab.pass(5_000), emitter.sendEvent(1)],
    ],
    ['a gap and a mere poll', 'delayed after 4 s', () => [emitter.sendEvent(3), lab.pass(5_000), poll(0)]],
    ['a gap of a failed emitter', 'lost after 3 s', () => [emitter.sendEvent(2), emitter.become('down')]],
    [
      'missing gossip of a failed emitter',
      'lost after 9 s',
      () => [emitter.sendEvent(1, { after: 1 }), emitter.become('down')],
    ],
    [
      'the position of another listener',
      'delayed after 3 s',
      () => lab.add().sendPositions({ a: 1 }, { origin: emitter.id }),
    ],
    [
      'a farewell for another epoch',
      'delayed after 9 s',
      () => emitter.sendPositions({ a: 1 }, { settled: [settledIdOf(lab.self.id, 1)] }),
    ],
  ])('for %s is raised as %s', (_, expected, act) => {
    act();
    expect(awaitMissed()).toEqual([expected]);
  });

  it.each([
    ['an outdated notice of a delay', () => [emitter.sendEvent(1), poll(1, { flags: Flag.late })]],
    ['another pattern', () => emitter.sendPositions({ b: 1 })],
    ['another zone', () => emitter.sendPositions({ a: 1 }, { zones: ['us'] })],
    ['events before the join', () => [emitter.gossip(1), emitter.sendPositions({ a: 1 }, { at: 0 })]],
    ['events before the first gossiped one', () => emitter.sendPositions({ a: 1 }, { at: 0, offset: 1 })],
    ['its own events', () => emitter.sendPositions({ a: 1 }, { origin: lab.self.id })],
    [
      'a farewell that names this node',
      () => [poll(1), emitter.sendPositions({ a: 1 }, { settled: [settledIdOf(lab.self.id, 0)] })],
    ],
  ])('is not raised for %s', (_, act) => {
    act();
    expect(awaitMissed()).toEqual([]);
  });

  it.each([true, false])(
    'covers events between the first gossiped one and the join in an ordered lane: %s',
    isOrdered => {
      lab.parts.settings.ordered = isOrdered;
      emitter.gossip(1);
      emitter.sendPositions({ a: 2 }, { at: 0, offset: 1 });
      expect(awaitMissed()).toHaveLength(Number(isOrdered));
    },
  );

  it('has a count only if the number is known', () => {
    emitter.sendPositions({ a: 2 });
    lab.add().sendEvent(2);
    lab.add().sendEvent(1, { after: 1 });
    lab.pass(10_000);
    expect(lab.missed.map(({ count }) => count)).toEqual([2, undefined, undefined]);
  });

  it('is raised for the largest holder when held events exceed twice the repair cache', () => {
    start({ cacheBytes: 2_000 });
    const members = [emitter, lab.add(), lab.add()];
    members.forEach((each, i) => each.sendEvent(1, { after: 1, bytes: i === 1 ? 2_000 : 1_000 }));
    expect(lab.missed).toMatchObject([{ reason: 'overload', origin: { id: members[1].id } }]);
  });

  it.each([
    ['stays down', 1, 'down', () => undefined],
    ['returns', 0, 'down', () => emitter.become('up')],
    ['still delivers it', 0, 'down', () => emitter.sendEvent(1)],
    ['was up when its stream ended', 0, 'up', () => emitter.become('left')],
  ])('for a partly received event whose emitter %s is raised %i times', (_, count, state, act) => {
    emitter.incomplete = [Kind.events, Kind.request].map(kind => ({
      kind,
      id: 1,
      length: 5_000,
      start: encodeEvent(1),
    }));
    emitter.become(state);
    emitter.discardStream();
    act();
    expect([awaitMissed().length, lab.losses.length]).toEqual([count, count]);
  });
});

const fence = a => emitter.sendPositions({ a }, { offset: 1 });

describe('the order of emission', () => {
  it.each([true, false])('holds direct events for earlier gossip in an ordered lane: %s', isOrdered => {
    lab.parts.settings.ordered = isOrdered;
    emitter.sendEvent(2, { previous: 0, after: 1, flags: Flag.report });
    emitter.sendEvent(3);
    emitter.gossip(1);
    expect(lab.delivered.slice(0, 2)).toEqual(isOrdered ? ['g1', 'd2'] : ['d2', 'd3']);
    expect(lab.sequences.at(isOrdered ? 0 : -1)).toBe(1);
    expect(reports().map(({ last }) => last)).toEqual(isOrdered ? [0, 3] : [2]);
  });

  it.each([true, false])('holds gossip for earlier direct events in an ordered lane: %s', isOrdered => {
    lab.parts.settings.ordered = isOrdered;
    fence(1);
    emitter.gossip(2);
    emitter.sendEvent(1);
    expect([lab.delivered, lab.sequences]).toEqual(
      isOrdered
        ? [
            ['d1', 'g2'],
            [1, 3],
          ]
        : [
            ['g2', 'd1'],
            [3, 1],
          ],
    );
  });

  it('releases gossip when the direct event is given up, and then drops that', () => {
    fence(1);
    emitter.gossip(2);
    lab.pass(9_100);
    emitter.sendEvent(1);
    expect([lab.delivered, lab.counters.eventsTooLate]).toEqual([['!', 'g2'], 1]);
  });

  it('releases direct events when the gossip is given up, and then drops that', () => {
    emitter.sendEvent(2, { previous: 0, after: 1 });
    lab.pass(9_100);
    emitter.sendEvent(3, { after: 1 });
    emitter.gossip(1);
    expect([lab.delivered, lab.counters.eventsTooLate]).toEqual([['!', 'd2', 'd3'], 1]);
  });

  it('releases gossip that a later direct event follows', () => {
    fence(1);
    emitter.gossip(2);
    lab.settledGossip = 2;
    emitter.sendEvent(4, { previous: 0, after: 2 });
    expect(lab.delivered).toEqual(['g2', 'd4']);
  });

  it('waits for settled gossip while the engine may still hold it', () => {
    lab.settledGossip = 1;
    lab.engine.context.events.push({ type: 'gap_skipped' });
    emitter.sendEvent(2, { previous: 0, after: 1 });
    emitter.gossip(3);
    expect(lab.delivered).toEqual([]);
    lab.engine.nextEvent();
    lab.pass(25);
    expect(lab.delivered).toEqual(['!', 'd2', 'g3']);
  });

  it('skips unwanted gossip that a direct event has passed', () => {
    emitter.sendEvent(2, { previous: 0, passes: 1 });
    emitter.gossip(1);
    emitter.gossip(2);
    expect([lab.delivered, lab.sequences, lab.counters.eventsTooLate]).toEqual([['d2', 'g2'], [2, 3], 0]);
  });

  it('lets direct events pass unwanted gossip that was still queued', () => {
    emitter.sendEvent(5, { previous: 0, passes: QUEUED });
    emitter.gossip(1);
    emitter.gossip(9);
    emitter.sendEvent(6, { passes: QUEUED });
    fence(7);
    emitter.gossip(10);
    lab.pass(9_100);
    emitter.sendEvent(7, { passes: QUEUED });
    expect(lab.sequences).toEqual([5, 1, 9, 6, 11]);
  });

  it('has ascending sequences if gossip has used more than were reserved', () => {
    emitter.gossip(5);
    emitter.sendEvent(3, { previous: 0, after: 5 });
    expect(lab.sequences).toEqual([5, 6]);
  });

  it('takes fences, greetings and farewells only from the emitter', () => {
    poll(0, { flags: Flag.more });
    lab.pass(25);
    reports();
    lab.add().sendPositions({}, { origin: emitter.id, offset: 5, greeting: [-1, 0], settled: [] });
    emitter.gossip(1);
    expect([lab.sequences, reports(), awaitMissed().length]).toEqual([[1], [], 1]);
  });
});

const request = () => lab.delivery.receiver.holdRequest({ from: emitter.id }, () => lab.delivered.push('request'));

describe('a request', () => {
  it('follows the events before it', () => {
    expect(request()).toBe(false);
    emitter.sendPositions({ a: 2 });
    lab.pass(1_000);
    emitter.sendEvent(2, { previous: 0, after: 1 });
    request();
    emitter.gossip(1);
    expect([request(), lab.delivered]).toEqual([false, ['g1', 'd2', 'request']]);
  });

  it.each([
    ['500 ms', () => lab.pass(25)],
    ['1,024 requests', () => times(1_023, request)],
  ])('is held for at most %s', (_, act) => {
    poll(0, { flags: Flag.more });
    request();
    lab.pass(475);
    expect(lab.delivered).toEqual([]);
    act();
    expect([lab.delivered[0], request()]).toEqual(['request', false]);
  });
});

describe('handlers', () => {
  it('that are behind are reported every 100 ms, until they have caught up', () => {
    lab.load = { waiting: 200, room: 5 };
    emitter.gossip(1);
    lab.delivery.receiver.handlersBehind(emitter.id, '');
    emitter.sendEvent(1);
    lab.delivery.receiver.handlersBehind(emitter.id, '');
    lab.pass(300);
    expect(reports()).toMatchObject(times(4, () => ({ waiting: 200, room: 5, isBusy: true })));
    lab.pass(30_000);
    reports();
    lab.load = {};
    lab.pass(1_000);
    expect([reports().map(({ room }) => room), lab.missed]).toEqual([[undefined], []]);
  });

  it.each([
    [{}, 25],
    [{ utilization: 1 }, 1_000],
  ])('that were busy at a poll are reported once more, with a load of %j', (load, ms) => {
    lab.pass(30_000);
    lab.load = { utilization: 1 };
    poll(0);
    lab.pass(1_000);
    expect(reports()).toHaveLength(1);
    lab.load = load;
    lab.pass(ms);
    expect([reports().length, lab.isIdle]).toEqual([1, true]);
  });

  it('are not reported for a channel, or to an emitter that has left', () => {
    lab.load = { room: 5 };
    lab.listen(['a'], CHANNEL);
    poll(0, { lane: CHANNEL, epoch: 1 });
    lab.pass(100);
    poll(0);
    emitter.become('left');
    lab.pass(1_000);
    expect(reports().map(({ room }) => room)).toEqual([undefined, 5]);
  });
});

const greet = (epoch, after) => emitter.sendPositions({}, { greeting: [epoch, 50_000, after] });

describe('a greeting', () => {
  it('is answered on the clock of the emitter', () => {
    emitter.gossip(1);
    lab.listen(['a', 'b']);
    lab.pass(300);
    for (const epoch of [-1, 0, 1]) greet(epoch);
    expect(reports().map(({ since, gossiped }) => [since, gossiped])).toEqual([
      [39_700, 1],
      [49_700, undefined],
      [undefined, undefined],
    ]);
  });

  it.each([
    ['that has settled', () => (lab.settledGossip = 1)],
    ['it is repeated', () => greet(-1, 1)],
  ])('after gossip is answered when %s', (_, act) => {
    greet(-1, 1);
    lab.pass(500);
    expect(reports()).toEqual([]);
    act();
    lab.pass(25);
    expect(reports()).toMatchObject([{ epoch: 0 }]);
  });
});

it('a farewell delivers the events that this node wants and lacks', () => {
  const repeat = (last, more) => emitter.sendEvent(last, { flags: Flag.farewell, previous: 0, ...more });
  repeat(1, { ageMs: 20_000 });
  repeat(2);
  repeat(2);
  repeat(3, { pattern: 'b' });
  emitter.gossip(1);
  repeat(5, { after: 1, ageMs: 20_000 });
  expect(lab.delivered).toEqual(['d2', 'g1', 'd5']);
});

it('forgets the oldest of over 4,096 departed emitters', () => {
  const departed = times(4_098, () => lab.add(null, { become() {} }));
  emitter.sendEvent(1);
  departed.forEach((each, i) => each.sendPositions(i === 0 ? { a: 1 } : {}));
  emitter.sendEvent(1);
  expect([lab.delivered, lab.missed.map(({ reason }) => reason)]).toEqual([['d1'], ['overload']]);
});

it('a poll holds requests for the gossip that it names', () => {
  poll(0, { after: 1 });
  expect(request()).toBe(true);
});

it('a poll does not raise the sequences of later events', () => {
  poll(5, { previous: 0 });
  emitter.gossip(1);
  expect(lab.sequences).toEqual([1]);
});

it('an unordered lane delivers gossip that a direct event has passed', () => {
  lab.parts.settings.ordered = false;
  emitter.sendEvent(2, { previous: 0, after: 1 });
  emitter.gossip(1);
  emitter.sendEvent(3);
  expect(lab.delivered).toEqual(['d2', 'g1', 'd3']);
});

it.each([true, false])(
  'gossip does not postpone missed for direct events that a fence names, ordered: %s',
  isOrdered => {
    lab.parts.settings.ordered = isOrdered;
    emitter.sendPositions({ a: 1 }, { offset: 1 });
    for (let sequence = 1; sequence <= 10; sequence++) {
      emitter.gossip(sequence);
      lab.pass(1_000);
    }
    expect(lab.missed).toMatchObject([{ reason: 'delayed', count: 1 }]);
  },
);

it('a poll for an outdated interest holds requests', () => {
  lab.listen(['a', 'b']);
  poll(0);
  expect(request()).toBe(true);
});

const warn = overdue => emitter.sendPositions({ a: 3 }, { offset: 3, late: 4, overdue });

describe('a gossiped warning', () => {
  it.each([
    { received: 1, overdue: [[0, 2, 0]], seconds: [0, 14] },
    { received: 2, overdue: [[0, 2, 0]], seconds: [4, 14] },
    { received: 3, overdue: [[0, 2, 0]], seconds: [] },
    { received: 2, overdue: undefined, seconds: [0, 14] },
    { received: 2, overdue: [[7, 2, 0]], seconds: [0, 14] },
  ])('raises missed when a lacking event is overdue, and again if the emitter falls silent: %j', row => {
    emitter.sendEvent(row.received, { count: row.received });
    warn(row.overdue);
    expect(awaitMissed()).toEqual(row.seconds.map(second => `delayed after ${second} s`));
    expect(lab.isIdle).toBe(true);
  });

  it('raises no missed for events that arrive before they are overdue', () => {
    emitter.sendEvent(2, { count: 2 });
    warn([[0, 2, 0]]);
    lab.pass(3_900);
    emitter.sendEvent(3);
    expect(awaitMissed()).toEqual([]);
  });
});

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { Flag, QUEUED } from '../../../../../lib/runtime/delivery/messages/direct-messages.js';
import { Kind } from '../../../../../lib/runtime/messaging/messages.js';
import { watch } from '../../../../support/nodes/wired-node.js';
import { CHANNEL, encodeEvent, Lab, times } from '../../node-lab.js';

let lab, emitter, receiver, gaps;
beforeEach(() => {
  lab = new Lab();
  [emitter, gaps] = [lab.add(), []];
  ({ receiver } = lab.delivery);
  watch(lab.parts.diagnostics, 'publish', gap => gaps.push(gap));
});

const poll = (last, more) => emitter.sendEvent(last, { count: 0, flags: Flag.report, ...more });
const reports = () => emitter.take('eventProgress');
const repair = (from, last) =>
  from.send('eventsRepair', last, Buffer.concat([Buffer.from(emitter.id, 'hex'), encodeEvent(last)]));

describe('diagnostics', () => {
  it.each([
    ['closes within two ticks', [], () => [lab.pass(25), emitter.sendEvent(2, { count: 2 })]],
    ['closes later', ['open', 'closed'], () => [lab.pass(100), times(3, i => emitter.sendEvent(i + 1))]],
    ['closes in part', ['open'], () => [lab.pass(100), emitter.sendEvent(1)]],
    ['never closes', ['open', 'given_up delayed'], () => lab.pass(20_000)],
    ['is skipped', ['given_up lost'], () => emitter.sendEvent(2, { flags: Flag.first })],
  ])('of a gap that %s are %j', (_, expected, act) => {
    emitter.sendPositions({ a: 2 });
    act();
    lab.pass(100);
    expect(gaps.map(({ state, reason = '' }) => `${state} ${reason}`.trim())).toEqual(expected);
  });

  it('name the emitter and the channel of events that were held back for good', () => {
    lab.listen(['a'], CHANNEL);
    poll(0, { lane: CHANNEL, epoch: 1, flags: Flag.more });
    lab.pass(26_000);
    expect(gaps).toEqual([
      { subject: 'gap', member: emitter.id, state: 'given_up', delivery: 'direct', reason: 'delayed', channel: 'news' },
    ]);
  });

  it('have no direct gap for missing gossip', () => {
    emitter.sendEvent(1, { after: 1 });
    lab.pass(10_000);
    expect([gaps, lab.missed.length, lab.drops]).toEqual([[], 1, []]);
  });
});

it('lost events are counted once, and delivered ones each', () => {
  const [drop, delivered] = ['drop', 'countDelivered'].map(name => vi.spyOn(lab.counters, name));
  emitter.sendPositions({ a: 2 });
  lab.pass(10_000);
  emitter.sendEvent(7, { count: 2, flags: Flag.first });
  emitter.sendEvent(8);
  expect([drop.mock.calls, delivered.mock.calls]).toEqual([[['segment_lost', 3]], [[2], [1]]]);
  expect([lab.delivered, lab.sequences]).toEqual([
    ['!', 'd6', 'd7', 'd8'],
    [6, 7, 8],
  ]);
});

it('held events count as memory until they are delivered, and do not share the buffer of their datagram', () => {
  const body = encodeEvent(2, { previous: 0, after: 1 });
  emitter.send('events', 2, body);
  body.fill(0);
  emitter.sendPositions({ a: 3 }, { offset: 2 });
  emitter.gossip(2);
  expect(receiver.heldBytes).toBe(4 + 2 + 256 + 2 + 256);
  lab.settledGossip = 1;
  emitter.sendEvent(3, { after: 1 });
  expect([lab.delivered.filter(each => each !== '!'), receiver.inboxesOf(emitter.id)[0].heldBytes]).toEqual([
    ['d2', 'd3', 'g2'],
    0,
  ]);
});

it.each([true, false])('the engine expects gossip from the first event on only in an ordered lane: %s', isOrdered => {
  lab.parts.settings.ordered = isOrdered;
  const expectFrom = vi.spyOn(lab.engine, 'expectFrom');
  times(2, i => emitter.gossip(5 + i));
  expect(expectFrom.mock.calls).toEqual(isOrdered ? [[emitter.id, 5]] : []);
});

it('an unordered lane does not raise missed ahead of the next event', () => {
  lab.parts.settings.ordered = false;
  emitter.sendEvent(3, { flags: Flag.first });
  expect([lab.delivered, lab.missed.length]).toEqual([['d3'], 1]);
});

it('the answer to a greeting names the gossip from before the join, which is then skipped', () => {
  vi.spyOn(lab.engine, 'baselineOf').mockReturnValue(7);
  emitter.sendPositions({}, { greeting: [-1, 0] });
  times(2, i => emitter.gossip(7 + i));
  expect([reports(), lab.delivered]).toMatchObject([[{ baseline: 7, gossiped: 8, isGossiped: false }], ['g8']]);
});

it('a greeting is forgotten when its emitter goes down', () => {
  emitter.sendPositions({}, { greeting: [-1, 0, 1] });
  emitter.become('down');
  lab.pass(100);
  emitter.gossip(1);
  expect(reports()).toEqual([]);
});

it('a listener asks after 250 ms for events that are named or held back, and then every 2 s', () => {
  const other = lab.add();
  emitter.sendPositions({ a: 1 });
  other.sendEvent(0, { count: 0, flags: Flag.more });
  const counts = [225, 25, 1_975, 25].map(
    ms => [lab.pass(ms), [...reports(), ...other.take('eventProgress')].filter(({ request }) => request).length][1],
  );
  expect(counts).toEqual([0, 2, 0, 2]);
});

const isHeld = () => receiver.holdRequest({ from: emitter.id }, () => undefined);

it('requests wait again for each new series of announced events', () => {
  for (const hasOtherGap of [false, true, true]) {
    if (hasOtherGap) emitter.sendPositions({ a: 9 });
    poll(0, { flags: Flag.more });
    expect(isHeld()).toBe(true);
    lab.pass(500);
    expect(isHeld()).toBe(false);
    poll(0);
    lab.pass(25);
  }
});

it('a report repeats full handlers only every 100 ms, and omits empty figures', () => {
  lab.load = { room: 0, isFull: true };
  poll(0);
  const [report] = reports();
  expect([report.isFull, 'waiting' in report]).toEqual([true, false]);
  expect([75, 25, 75, 25].map(ms => [lab.pass(ms), reports().length][1])).toEqual([0, 1, 0, 1]);
});

it('a partly received event is reported 10 s after its stream has ended, in its lane, with its size', () => {
  const start = encodeEvent(1, { lane: CHANNEL, bytes: 1_500 });
  emitter.incomplete = [{ kind: Kind.events, id: 1, length: 5_000, start }];
  emitter.become('down');
  emitter.discardStream();
  lab.pass(9_999);
  expect(lab.losses).toEqual([]);
  lab.pass(4_000);
  expect(lab.losses).toMatchObject([{ sequence: 1, receivedBytes: start.length, segments: 5, missingSegments: 4 }]);
  expect(lab.missed).toMatchObject([{ channel: CHANNEL }]);
});

describe('a repair', () => {
  it('does not extend the wait for the rest', () => {
    const other = lab.add();
    other.sendPositions({ a: 2 }, { origin: emitter.id });
    lab.pass(2_000);
    repair(other, 1);
    lab.pass(1_000);
    expect([lab.delivered, lab.missed]).toMatchObject([['d1'], [{ count: 1 }]]);
  });
});

it.each([
  [3, QUEUED, ['g1']],
  [4, QUEUED, ['g1', 'd4']],
])(
  'event %i, which passed queued gossip, is late only if delivered gossip has followed it',
  (last, passes, delivered) => {
    emitter.sendPositions({ a: 3 }, { offset: 3 });
    emitter.gossip(1);
    lab.pass(10_000);
    emitter.sendEvent(last, { passes, previous: 0 });
    expect(lab.delivered.filter(each => each !== '!')).toEqual(delivered);
  },
);

it('a message above the size limit, or a broken preamble, is counted', () => {
  lab.receive({ from: emitter.id, kind: Kind.events, id: 1 });
  emitter.send('preamble', 0, Buffer.alloc(1));
  expect(lab.drops).toEqual(['message_refused', 'malformed']);
});

it('an event tells its listener whether a relay has brought it', () => {
  const deliver = vi.spyOn(receiver.parts.listenerBacklogs, 'deliver');
  emitter.sendEvent(1);
  lab.receive({ from: emitter.id, via: 'relay', kind: Kind.events, id: 2, body: encodeEvent(2) });
  expect(deliver.mock.calls.map(([, { hops, receivedFrom }]) => [hops, receivedFrom])).toEqual([
    [1, emitter.id],
    [2, 'relay'],
  ]);
});

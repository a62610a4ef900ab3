import { beforeEach, describe, expect, it, vi } from 'vitest';
import { Flag } from '../../../../../lib/runtime/delivery/messages/direct-messages.js';
import {
  decodePart,
  encodeOrigin,
  encodePart,
} from '../../../../../lib/runtime/delivery/messages/farewell-messages.js';
import { settledIdOf, shortIdOf } from '../../../../../lib/runtime/delivery/messages/positions-messages.js';
import { Kind } from '../../../../../lib/runtime/messaging/messages.js';
import { encodePreamble } from '../../../../../lib/runtime/preambles/preamble-codec.js';
import { CHANNEL, encodeEvent, Lab, times } from '../../node-lab.js';

let lab, parts, emitter, first, second;
beforeEach(() => {
  lab = new Lab();
  ({ parts } = lab.delivery.receiver);
  [emitter, first, second] = times(3, () => lab.add());
  lab.pass(30_000);
});

const refer = (more, from = emitter) =>
  from.sendPositions({}, { settled: [], keepers: [first.id, second.id], ...more });
const owe = (more, from) => refer({ owed: [shortIdOf(lab.self.id)], ...more }, from);
const countRequests = () => [first, second].map(each => each.take('farewellRequest').length);
const sendPart = (from, kind, body, { id = 1, keptMs = 0, origin = emitter } = {}) =>
  from.send('farewellPart', id, encodePart(origin.id, { kind, body }, keptMs));
const announce = (names = ['a', 'c']) => lab.listen(names);
const rejoin = () => ['down', 'up'].forEach(type => emitter.become(type));

const unknown = i => Object.assign(Object.create(emitter), { id: String(i).padStart(32, 'a') });

describe('a referral', () => {
  it.each([
    ['the emitter has long known this node', 0, () => undefined],
    ['the emitter has left just before', 0, () => emitter.become('left')],
    ['the emitter is down', 1, () => emitter.become('down')],
    ['the emitter has returned within 30 s', 1, () => [rejoin(), lab.pass(29_999), first.become('suspect')]],
    ['the emitter has returned 30 s ago', 0, () => [rejoin(), lab.pass(30_000)]],
    ['the emitter is only suspected', 0, () => emitter.become('suspect')],
    [
      'the emitter came up during the join',
      0,
      () => [(lab.messaging.join.isListConfirmed = false), lab.messaging.join.ready(lab.time), rejoin()],
    ],
    ['the interest is younger than 30 s', 1, () => [announce(), lab.pass(29_999)]],
    ['the interest is 30 s old', 0, () => [announce(), lab.pass(10_000), announce(), lab.pass(20_000)]],
    ['the interest has grown since', 1, () => [announce(), lab.pass(9), announce(['b']), lab.pass(29_999)]],
    ['the process has stalled for a second too long', 1, () => [announce(), (lab.time += 31_000), lab.pass(0)]],
    ['the process has stalled for less', 0, () => [announce(), (lab.time += 30_999), lab.pass(0)]],
  ])('when %s causes %i requests', (_, count, act) => {
    act();
    refer();
    expect(countRequests()).toEqual([count, 0]);
  });

  it('is not followed by a new listener that it names as settled', () => {
    announce();
    refer({ settled: [settledIdOf(lab.self.id, 1)] });
    expect(countRequests()).toEqual([0, 0]);
  });

  it('is ignored in a lane without listeners', () => {
    owe({ lane: CHANNEL });
    expect(countRequests()).toEqual([0, 0]);
  });

  it('ends the wait for events that the emitter has held back', () => {
    emitter.sendEvent(1, { flags: Flag.more });
    refer();
    lab.pass(30_000);
    expect(lab.missed).toEqual([]);
  });

  it('has each keeper asked twice, 1.5 s apart, and then raises missed in each lane', () => {
    lab.listen(['a'], CHANNEL);
    owe();
    owe({ lane: CHANNEL });
    const requests = times(4, () => [lab.pass(1_499), countRequests(), lab.pass(1)][1].join());
    expect(requests).toEqual(['1,0', '0,1', '1,0', '0,1']);
    const loss = { reason: 'lost', origin: { id: emitter.id, zone: 'eu' } };
    expect(lab.missed).toEqual([null, CHANNEL].map(channel => ({ ...loss, channel })));
    owe();
    expect(countRequests()).toEqual([1, 0]);
  });

  it('has no keeper asked that is down', () => {
    first.become('down');
    owe();
    lab.pass(6_000);
    expect(countRequests()).toEqual([0, 2]);
  });

  it('is done when a keeper has sent the end', () => {
    owe();
    times(2, () => first.send('farewellEnd', 0, encodeOrigin(emitter.id)));
    lab.pass(10_000);
    expect([countRequests(), lab.missed]).toEqual([[1, 0], []]);
    owe();
    expect(countRequests()).toEqual([1, 0]);
  });

  it('raises missed at once while 256 others are followed', () => {
    times(257, i => owe({}, unknown(i)));
    expect([countRequests(), lab.missed]).toMatchObject([[256, 0], [{ origin: { id: unknown(256).id } }]]);
  });
});

const positions = more =>
  Buffer.from(JSON.stringify({ origin: emitter.id, lane: '', positions: [['["","a"]', 1, 0]], ...more }));

describe('a fetched farewell', () => {
  it('delivers its events, except those that the keeper has had since before the join', () => {
    sendPart(first, Kind.events, encodeEvent(1, { flags: Flag.farewell }), { keptMs: 40_000 });
    sendPart(first, Kind.events, encodeEvent(2, { flags: Flag.farewell }), { keptMs: 39_999, id: 2 });
    expect([lab.delivered, lab.drops]).toEqual([['d2'], []]);
  });

  it.each([
    [39_999, 1],
    [40_000, 0],
  ])('with positions that were kept for %i ms raises missed %i times', (keptMs, count) => {
    sendPart(first, Kind.eventPositions, positions({ settled: [] }), { keptMs });
    lab.pass(10_000);
    expect(lab.missed).toHaveLength(count);
  });

  it('passes a preamble on as that of the emitter, aged by the time at the keeper', () => {
    const receive = vi.spyOn(parts.preambles, 'receive').mockReturnValue();
    const preamble = encodePreamble({ channelId: CHANNEL, previous: { number: 3, ageMs: 20 }, payloads: [] });
    sendPart(first, Kind.preamble, preamble, { keptMs: 100 });
    expect(receive.mock.calls).toMatchObject([
      [{ previous: { number: 3, ageMs: 120 } }, { origin: { id: emitter.id }, hops: 2, receivedFrom: first.id }],
    ]);
  });

  it.each([
    ['a short part', () => first.send('farewellPart', 1, Buffer.alloc(20))],
    ['a short end', () => first.send('farewellEnd', 1, Buffer.alloc(15))],
    ['a short request', () => first.send('farewellRequest', 1, Buffer.alloc(15))],
    ['a part above the size limit', () => lab.receive({ from: first.id, kind: Kind.farewellPart })],
    ['an end above the size limit', () => lab.receive({ from: first.id, kind: Kind.farewellEnd })],
    ['a broken preamble', () => sendPart(first, Kind.preamble, Buffer.alloc(1))],
    ['broken events', () => sendPart(first, Kind.events, Buffer.alloc(1))],
    ['ordinary events', () => sendPart(first, Kind.events, encodeEvent(1))],
    ['a fence', () => sendPart(first, Kind.eventPositions, positions({ offset: 1 }))],
    ['another kind', () => sendPart(first, Kind.request, encodeEvent(1, { flags: Flag.farewell }))],
  ])('counts %s as malformed', (_, act) => {
    act();
    expect([lab.drops, lab.delivered]).toEqual([['malformed'], []]);
  });
});

function deposit(origin, sizes, count = sizes.length) {
  sizes.forEach((size, id) => sendPart(origin, Kind.events, Buffer.alloc(size), { origin, id }));
  origin.send('farewellEnd', count, encodeOrigin(origin.id));
}
function isAnswered(origin = emitter) {
  first.send('farewellRequest', 0, encodeOrigin(origin.id));
  return first.take('farewellEnd').length > 0;
}

describe('a keeper', () => {
  it('sends the parts with their age, and then their number, for 30 s', () => {
    deposit(emitter, [1, 2]);
    lab.pass(29_999);
    first.send('farewellRequest', 0, encodeOrigin(emitter.id));
    expect(first.take('farewellPart').map(({ id, body }) => decodePart(id, body))).toEqual(
      times(2, id => ({ origin: emitter.id, kind: Kind.events, id, body: new Uint8Array(id + 1), keptMs: 29_999 })),
    );
    expect(first.take('farewellEnd')).toMatchObject([{ id: 2, body: encodeOrigin(emitter.id) }]);
    lab.pass(1);
    expect(isAnswered()).toBe(false);
  });

  it('stays silent if it lacks a part, or all', () => {
    deposit(emitter, [1], 2);
    deposit(second, []);
    expect([isAnswered(), isAnswered(second)]).toEqual([false, false]);
  });

  it('stays silent if the farewell would crowd the stream', () => {
    deposit(emitter, [100]);
    lab.engine.unicast.queuedBytes = parts.messenger.maxBytes / 2 - 100;
    lab.engine.unicast.queuedFor = () => lab.engine.unicast.queuedBytes;
    expect(isAnswered()).toBe(false);
  });

  it.each([0, 1])('drops the oldest farewell if all exceed 8 MiB by %i bytes', excess => {
    deposit(emitter, [1_000]);
    deposit(second, [2 ** 23 - 1_000 - 2 * 256 + excess]);
    expect([isAnswered(), isAnswered(second)]).toEqual([excess === 0, true]);
  });
});

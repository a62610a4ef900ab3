import { decode } from '@msgpack/msgpack';
import { beforeEach, describe, expect, it } from 'vitest';
import { MessageParser, writeHeader } from '../../../../lib/engine/unicast/message-framing.js';
import { PathSelector } from '../../../../lib/engine/unicast/path-selector.js';
import { UnicastReceiver } from '../../../../lib/engine/unicast/unicast-receiver.js';
import { readUnicastAck } from '../../../../lib/engine/wire/unicast-frames.js';
import { frameReader, framesTo, idOf, tap } from '../../../support/engine/engine-lab.js';
import { UnicastLab } from '../../../support/engine/unicast-lab.js';

let lab, member, relay, receiver, alone, relayed, transitions;

beforeEach(() => {
  [alone, relayed, transitions] = [[], [], []];
  lab = new UnicastLab({ onTransition: transition => transitions.push(transition), maxMessageBytes: 1_000 });
  [member, relay] = [lab.meet(1), lab.meet(2)];
  tap(lab.transmits, 'sendAlone', (_, frame) => alone.push(ackOf(decode(frame))));
  tap(lab.relays, 'send', (via, { to, frame }) => relayed.push({ via: via.id, to, ...ackOf(decode(frame)) }));
  const selector = new PathSelector(member.id, lab.context, lab.peers, lab);
  receiver = new UnicastReceiver(member.id, lab.context, lab.peers, lab, selector);
});

function ackOf(frame) {
  const { reader, length } = frameReader(frame);
  return readUnicastAck(reader, length);
}

function messageOf(kind, id, length) {
  const bytes = new Uint8Array(11 + length);
  writeHeader(bytes, 0, kind, id, length);
  return bytes;
}

/** The frame with this number holds the message with this id, of 20 bytes with its header. */
function frame(number, { id = number, base = 0, size = 20, ackMode = 'normal' } = {}) {
  return { number, base, offset: base + size * (id - 1), bytes: messageOf(1, id, size - 11), ackMode };
}

function ackNow(now = 1_000) {
  receiver.sendDueAcks(member, now);
  return alone.pop();
}

const messages = () => lab.context.events.toArray().map(({ id, via }) => (via === undefined ? id : [id, via]));

describe('an ack', () => {
  it.each([
    ['prompt', 0.25],
    ['normal', 10],
    ['delayed', 200],
    ['deferred', 1_000],
  ])('of a %s frame is sent once, after %d ms', (ackMode, ms) => {
    expect(receiver.receive(member, frame(1, { ackMode }), 5)).toBe('ack_later');
    receiver.receive(member, frame(2, { ackMode: 'deferred' }), 5.1);
    expect([receiver.receivedAt, ackNow(4.9 + ms)]).toEqual([5.1, undefined]);
    expect(ackNow(5 + ms)).toMatchObject({ number: 2, offset: 40, ranges: [], lag: 0, hasLost: false });
    expect([ackNow(9_000), relayed, transitions]).toEqual([undefined, [], []]);
  });

  it.each([
    ['normal', 16_384],
    ['delayed', 4_096],
  ])('of %s frames is due after every second frame of %i bytes', (ackMode, size) => {
    const results = [1, 2, 3, 4].map(number => [
      receiver.receive(member, frame(number, { ackMode, size }), 0),
      ackNow(0),
    ]);
    expect(results.map(([result]) => result)).toEqual(['ack_later', 'ack_now', 'ack_later', 'ack_now']);
  });

  it('joins other frames that wait for the member', () => {
    lab.peers.send(member, 0, Uint8Array.of(0x91, 99));
    receiver.receive(member, frame(1), 0);
    expect(ackNow()).toBeUndefined();
    expect(ackOf(framesTo(member)[1]).offset).toBe(20);
  });

  it('is not made due by the handlers if none is pending', () => {
    receiver.stream.expediteAck(0);
    expect(receiver.stream.ackAt).toBe(Infinity);
  });

  it.each([
    [[], false],
    [[1], true],
    [[2], false],
  ])('after the frames %j travels with data: %s', (numbers, isCarried) => {
    for (const number of numbers) receiver.receive(member, frame(number), 0);
    const { writer } = lab.context;
    writer.reset();
    receiver.piggybackAck(writer);
    expect([writer.take().length > 0, receiver.stream.ackAt]).toEqual([isCarried, numbers[0] === 2 ? 0 : Infinity]);
  });

  it('names what has arrived behind gaps, in at most 32 ranges', () => {
    for (const number of [3, 2, 6, 2]) receiver.receive(member, frame(number), 0);
    expect(ackNow()).toMatchObject({ number: 6, offset: 0, ranges: [20, 60, 100, 120] });
    for (let number = 8; number < 100; number += 2) receiver.receive(member, frame(number), 0);
    expect(ackNow().ranges).toHaveLength(64);
  });
});

describe('a skipped frame', () => {
  it('is reported as lost once, when its data has come', () => {
    receiver.receive(member, frame(1), 0);
    expect([receiver.receive(member, frame(3), 0), ackNow().hasLost]).toEqual(['ack_now', false]);
    expect([receiver.receive(member, frame(4, { id: 2 }), 0), ackNow().hasLost]).toEqual(['ack_now', true]);
    receiver.receive(member, frame(5, { id: 4 }), 0);
    expect([ackNow().hasLost, lab.context.counters.repairsRequested]).toEqual([false, 1]);
    expect(transitions).toEqual([{ subject: 'loss', member: member.id, direction: 'inbound' }]);
  });

  it('draws an ack at once even if its retransmission leaves no gap', () => {
    receiver.receive(member, frame(1), 0);
    expect(receiver.receive(member, frame(3, { id: 2 }), 0)).toBe('ack_now');
  });

  it.each([
    ['was only overtaken', [1, 4, 2, 3]],
    ['was sent before the session', [3, 1, 2]],
  ])('is no loss if it %s', (_, numbers) => {
    for (const number of numbers) receiver.receive(member, frame(number), 0);
    expect(ackNow()).toMatchObject({ hasLost: false, lag: 0 });
  });

  it('is not traced if a relay has carried it, but a later one is', () => {
    receiver.receive(member, frame(1), 0);
    receiver.receive(relay, frame(2), 0);
    ackNow();
    receiver.receive(member, frame(3), 0);
    expect([ackNow().hasLost, transitions]).toEqual([true, []]);
    receiver.receive(member, frame(5, { id: 4 }), 0);
    ackNow();
    expect(transitions).toHaveLength(1);
  });
});

describe('relayed data', () => {
  it('is acknowledged at once and only once, through each relay that is still there', () => {
    const gone = lab.meet(3);
    expect([receiver.receive(relay, frame(1), 0), receiver.receive(gone, frame(2), 0)]).toEqual(['ack_now', 'ack_now']);
    lab.peers.remove(gone);
    expect([ackNow(0), ackNow(0)]).toEqual([undefined, undefined]);
    expect(relayed).toMatchObject([{ via: relay.id, to: member.id, number: 2, offset: 40, lag: 2 }]);
  });

  it('makes the pending direct ack due too', () => {
    receiver.receive(member, frame(1), 0);
    receiver.receive(relay, frame(1), 1);
    expect(ackNow(1)).toMatchObject({ offset: 20 });
  });

  it('names its relay, unlike direct and early data', () => {
    receiver.receive(relay, frame(1), 0);
    receiver.receiveEarly(frame(2));
    receiver.receive(member, frame(3), 0);
    expect(messages()).toEqual([[1, idOf(2)], 2, 3]);
  });
});

describe('a new stream', () => {
  it('replaces what is left of the old one, whose frames are then dropped and counted', () => {
    for (const number of [1, 7]) receiver.receive(member, frame(number), 0);
    receiver.receive(member, frame(1, { base: 50 }), 0);
    expect(ackNow()).toMatchObject({ number: 1, offset: 70, ranges: [], lag: 0 });
    expect(receiver.receive(member, frame(2), 5)).toBe('refused');
    receiver.receiveEarly(frame(2));
    expect([messages(), lab.context.counters.drops.unicast_window, receiver.receivedAt]).toEqual([[1, 1], 2, 0]);
  });
});

it('a receiver holds 4,096 frames behind a gap, until the member departs', () => {
  const results = Array.from({ length: 4_097 }, (_, i) => receiver.receive(member, frame(i + 2), 0));
  expect(results.indexOf('refused')).toBe(4_096);
  receiver.stream.release();
  expect(ackNow().ranges).toEqual([]);
});

it('a receiver keeps a copy of a frame behind a gap', () => {
  const late = frame(2);
  receiver.receive(member, late, 0);
  late.bytes.fill(0);
  receiver.receive(member, frame(1), 0);
  expect(messages()).toEqual([1, 2]);
});

it.each([
  [132_072, true],
  [132_073, false],
])('a message of %i bytes, at a limit of 1,000 and 128 KiB for names, has a body: %s', (length, hasBody) => {
  receiver.receive(member, frame(1, { size: 11 + length }), 0);
  const event = lab.context.events.shift();
  expect([event.length, event.body !== undefined]).toEqual([length, hasBody]);
});

const fragment = (sizeClass, bytes) => Uint8Array.of(...messageOf(255, sizeClass, bytes.length).slice(0, 11), ...bytes);

describe('a message parser', () => {
  it('lists the starts of incomplete messages, also of fragmented ones', () => {
    const parser = new MessageParser(10_000, () => {});
    parser.push(fragment(1, messageOf(7, 70, 9_000).subarray(0, 16)), 0);
    parser.push(messageOf(8, 80, 100).subarray(0, 14), 0);
    expect(parser.incomplete).toEqual([
      { kind: 8, id: 80, length: 100, start: new Uint8Array(3) },
      { kind: 7, id: 70, length: 9_000, start: new Uint8Array(5) },
    ]);
    parser.discardBody();
    expect(parser.incomplete.map(({ id }) => id)).toEqual([80]);
  });

  it('skips probes and fragments of an unknown size class, and does not nest fragments twice', () => {
    const kinds = [];
    const parser = new MessageParser(100, kind => kinds.push(kind));
    const message = messageOf(7, 0, 1);
    for (const bytes of [messageOf(0, 0, 0), fragment(3, message), fragment(1, fragment(1, message))])
      parser.push(bytes, 0);
    expect(kinds).toEqual([255]);
  });
});

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MessageParser, UNICAST_KEPT_BYTES } from '../../../../lib/engine/unicast/message-framing.js';
import { ReceiveStream } from '../../../../lib/engine/unicast/receive-stream.js';
import { SendStream, UNICAST_WINDOW_BYTES } from '../../../../lib/engine/unicast/send-stream.js';

const MAX_BODY = 50;

function streams(maxBody = MAX_BODY) {
  const received = [];
  const parser = new MessageParser(maxBody, (kind, id, body) => received.push([kind, id, body]));
  return { sender: new SendStream(1), receiver: new ReceiveStream(parser), received };
}

it('delivers each message once and in order, however chunks and acks are cut, lost, repeated or reordered', async () => {
  const message = fc.tuple(
    fc.integer({ min: 1, max: 254 }),
    fc.integer({ min: 0, max: 2 ** 48 - 1 }),
    fc.uint8Array({ maxLength: 60, size: 'max' }),
  );
  const steps = fc.array(fc.tuple(fc.nat(4), fc.nat(999)), { maxLength: 300, size: 'max' });
  const property = fc.property(fc.array(message), steps, (messages, actions) => {
    const { sender, receiver, received } = streams();
    const [chunks, acks] = [[], []];
    let now = 0;
    for (const each of messages) sender.write(...each);
    for (const [action, n] of actions) {
      if (action < 2 && sender.canSend) chunks.push(sender.next(1 + (n % 30), now));
      if (action === 2 && chunks.length > 0) receiver.receive(chunks[n % chunks.length]);
      acks.push(receiver.takeAck());
      if (action === 3) sender.onAck(acks[n % acks.length], now);
      if (action === 4) sender.probe();
      sender.detectLoss(now++);
    }
    for (let round = 0; round < 10; round++) {
      sender.probe();
      while (sender.canSend) receiver.receive(sender.next(20, now));
      sender.onAck(receiver.takeAck(), now);
      sender.detectLoss((now += 10_000));
    }
    expect(received).toEqual(messages.map(([kind, id, body]) => [kind, id, body.length > MAX_BODY ? undefined : body]));
    expect(sender.queuedBytes).toBe(0);
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

it.each([
  [UNICAST_KEPT_BYTES, [1, 2, 3]],
  [UNICAST_KEPT_BYTES + 1, [1, 3]],
])('repeats nothing, and skips only a large body, after the receiver has freed its buffers (%i)', (size, ids) => {
  const { sender, receiver, received } = streams(size);
  for (const id of [1, 2, 3]) sender.write(1, id, new Uint8Array(size));
  const [first, second] = [sender.next(size + 50, 0), sender.next(2 * size, 0)];
  receiver.receive(first);
  receiver.release();
  receiver.receive(first);
  receiver.receive(second);
  expect(received.map(([, id]) => id)).toEqual(ids);
});

it('refuses an abandoned stream, and data beyond the window', () => {
  const { sender, receiver, received } = streams();
  sender.write(1, 1, new Uint8Array(20));
  receiver.receive(sender.next(15, 0));
  const next = new SendStream(sender.end + 1);
  next.write(1, 2, new Uint8Array(1));
  const chunk = next.next(50, 0);
  receiver.receive(chunk);
  expect(receiver.receive(sender.next(50, 0))).toBe('refused');
  expect(receiver.receive({ ...chunk, offset: next.end + UNICAST_WINDOW_BYTES })).toBe('refused');
  expect(received.map(([, id]) => id)).toEqual([2]);
});

it('does not take a stall of the process for the round trip', () => {
  const { sender, receiver } = streams();
  for (const [sentAt, ackedAt] of [
    [0, 2],
    [10, 20_000],
  ]) {
    sender.write(1, 0, new Uint8Array(1));
    receiver.receive(sender.next(50, sentAt));
    sender.onAck(receiver.takeAck(), ackedAt, 2);
  }
  expect(sender.roundTrip.smoothedMs + 4 * sender.roundTrip.deviationMs).toBeLessThan(300);
});

/** The retransmission timeout after these round trips, ms. */
function timeoutAfter(roundTripsMs: number[]) {
  const { sender, receiver } = streams();
  let now = 0;
  for (const ms of roundTripsMs) {
    sender.write(1, 0, new Uint8Array(1));
    receiver.receive(sender.next(50, now));
    sender.onAck(receiver.takeAck(), (now += ms), 2);
  }
  return sender.roundTrip.smoothedMs + 4 * sender.roundTrip.deviationMs;
}

it('forgets the round trip of a long queue that has drained', () => {
  expect(timeoutAfter([...Array(50).fill(4_000), 5])).toBeLessThan(1_500);
});

it('keeps its timeout above the usual round trip after one fast sample', () => {
  expect(timeoutAfter([...Array(50).fill(440), 40])).toBeGreaterThan(440);
});

/** A stream with 100 chunks of 10 bytes, of which that many were sent at time 0. */
function streamWith(inFlight, { promptUntil = 0, onLoss = undefined } = {}) {
  const sender = new SendStream(0, onLoss);
  sender.write(1, 0, new Uint8Array(989));
  sender.promptBefore(promptUntil);
  for (let i = 0; i < inFlight; i++) sender.next(10, 0);
  return sender;
}

function sendAll(sender, now = 0) {
  const offsets = [];
  while (sender.canSend) offsets.push(sender.next(10, now).offset);
  return offsets;
}

describe('after a loss to congestion, a stream', () => {
  it('sends only when half of its frames are acknowledged', () => {
    const sender = streamWith(8);
    sender.slowDown(1);
    sender.onAck({ number: 3, offset: 30, ranges: [] }, 1);
    expect(sendAll(sender)).toEqual([]);
    sender.onAck({ number: 4, offset: 40, ranges: [] }, 1);
    expect(sendAll(sender)).toEqual([80]);
  });

  it('counts lost frames for the size of its window', () => {
    const sender = streamWith(8);
    sender.probe(8);
    sender.slowDown(1);
    expect(sendAll(sender)).toEqual([0, 10, 20, 30]);
  });

  it('sends one probe past its window', () => {
    const sender = streamWith(8);
    sender.slowDown(1);
    sender.probe(2);
    expect(sendAll(sender)).toEqual([0]);
  });

  it('delivers everything in order, whichever frames are lost', async () => {
    const property = fc.property(fc.array(fc.boolean(), { maxLength: 100, size: 'max' }), losses => {
      const { receiver, received } = streams();
      const sender = new SendStream(1, number => sender.slowDown(number));
      for (let id = 0; id < 8; id++) sender.write(1, id, new Uint8Array(9));
      let frames = 0;
      for (let round = 0; round < 200 && sender.queuedBytes > 0; round++) {
        while (sender.canSend) {
          const data = sender.next(10 + (round % 3) * 10, round * 1_000);
          if (!losses[frames++]) receiver.receive(data);
        }
        if (!sender.onAck(receiver.takeAck(), round * 1_000 + 1)) sender.probe();
        sender.detectLoss(round * 1_000 + 999);
      }
      expect(received.map(([, id]) => id)).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
    });
    await fc.assert(property, { seed: 1, numRuns: 50 });
  });
});

describe('an ack measures the round trip', () => {
  const ACK = { number: 2, offset: 20, ranges: [] };

  it.each([
    ['of a prompt frame', 11, ACK, false, 7],
    ['not of a frame that only follows a prompt one', 10, ACK, false, undefined],
    ['not if it may have been delayed', 0, ACK, false, undefined],
    ['through a relay', 0, ACK, true, 7],
    ['after a reported loss', 0, { ...ACK, hasLost: true }, false, 7],
    ['behind a gap', 0, { number: 2, offset: 0, ranges: [10, 20] }, false, 7],
  ])('%s', (_, promptUntil, ack, isRelayed, ms) => {
    expect(streamWith(2, { promptUntil }).measure(ack, isRelayed, 7)).toBe(ms);
  });

  it('only once for each frame', () => {
    const sender = streamWith(2);
    const ack = { number: 2, offset: 0, ranges: [10, 20] };
    sender.onAck(ack, 7);
    expect(sender.measure(ack, true, 9)).toBeUndefined();
  });

  it('from the first or the last transmission, whichever it names', () => {
    const sender = streamWith(1);
    for (const now of [10, 20]) {
      sender.probe();
      sender.next(10, now);
    }
    const measured = [1, 2, 3].map(number => sender.measure({ number, offset: 10, ranges: [] }, true, 50));
    expect(measured).toEqual([50, undefined, 30]);
  });
});

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { MessageParser, UNICAST_KEPT_BYTES } from '../../../../lib/engine/unicast/message-framing.js';
import { ReceiveStream } from '../../../../lib/engine/unicast/receive-stream.js';
import { SendStream, UNICAST_WINDOW_BYTES } from '../../../../lib/engine/unicast/send-stream.js';

const MAX_BODY = 50;

function streams(maxBody = MAX_BODY) {
  const received = [];
  const parser = new MessageParser(maxBody, (kind, id, body) => received.push([kind, id, body]));
  return { sender: new SendStream(1), receiver: new ReceiveStream(parser), received };
}

it('delivers each message once and in order, however chunks and acks are cut, lost, repeated or reordered', () => {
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
  fc.assert(property, { seed: 1, numRuns: 300 });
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

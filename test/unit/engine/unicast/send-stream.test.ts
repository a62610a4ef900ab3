import { beforeEach, describe, expect, it } from 'vitest';
import { MessageQueue } from '../../../../lib/engine/unicast/message-queue.js';
import { needsRecoveryWindow } from '../../../../lib/engine/unicast/recovery-window.js';
import { SendStream } from '../../../../lib/engine/unicast/send-stream.js';
import { EngineLab, pin } from '../../../support/engine/engine-lab.js';

let stream, lost;

beforeEach(() => {
  lost = [];
  stream = new SendStream(0, number => lost.push(number));
});

/** Sends frames of 100 bytes. */
function send(count, now = 0, mode = 'normal') {
  for (let i = 0; i < count; i++) {
    stream.write(1, 0, new Uint8Array(89));
    stream.next(100, now, mode);
  }
}

const ack = (number, offset, ranges = [], now = 0) => stream.onAck({ number, offset, ranges }, now);
const rangeOf = ({ offset, bytes }) => [offset, offset + bytes.length];

describe('an ack', () => {
  it.each([
    ['of bytes that were never sent', 3, 301, []],
    ['of a frame that was never sent', 4, 300, []],
    ['that an earlier one has overtaken', 3, 0, [200, 300]],
    ['that repeats an earlier one', 1, 100, []],
  ])('%s is no progress', (_, number, offset, ranges) => {
    send(3);
    expect([ack(1, 100), ack(number, offset, ranges), stream.queuedBytes, stream.ackedNumber]).toEqual([
      true,
      false,
      200,
      1,
    ]);
  });

  it('of data behind a gap is progress once', () => {
    send(3);
    expect([ack(3, 0, [200, 300]), ack(3, 0, [200, 300]), stream.isOvertaken]).toEqual([true, false, true]);
    ack(2, 300);
    expect([stream.ackedNumber, stream.isOvertaken]).toEqual([3, false]);
  });

  it.each([
    ['normal', 50, 60],
    ['delayed', undefined, 250],
  ])('of a %s frame samples the round trip as %s, and was due at %i ms', (mode, smoothedMs, dueAt) => {
    send(1, 50, mode);
    expect(stream.ackDueAt({ number: 1 })).toBe(dueAt);
    ack(1, 0, [], 0);
    expect(stream.ackDueAt({ number: 1 })).toBeUndefined();
    ack(1, 100, [], 100);
    expect(stream.roundTrip.smoothedMs).toBe(smoothedMs);
  });
});

describe('an overtaken frame', () => {
  it('is lost a round trip and two deviations after it has left, once', () => {
    send(1, 0);
    send(1, 5);
    send(2, 10);
    ack(3, 0, [200, 300], 50);
    stream.roundTrip.deviationMs = 3;
    expect([45, 46, 51, 99].map(now => [stream.detectLoss(now), ...lost])).toEqual([
      [46],
      [51, 1],
      [Infinity, 1, 2],
      [Infinity, 1, 2],
    ]);
    expect([stream.lostNumber, stream.newlyLostBytes]).toEqual([1, 100]);
  });

  it('is not lost if the ack had no room to name it', () => {
    send(70);
    ack(
      70,
      0,
      Array.from({ length: 64 }, (_, i) => 100 * (i + 1)),
    );
    stream.detectLoss(1_000);
    expect(lost.at(-1)).toBe(63);
  });

  it.each([
    [
      60,
      [
        [0, 60],
        [60, 100],
        [100, 160],
        [160, 200],
        [200, 260],
        [260, 300],
      ],
    ],
    [
      200,
      [
        [0, 200],
        [200, 300],
      ],
    ],
  ])('is retransmitted in frames of %i bytes as %j', (maxBytes, ranges) => {
    send(4);
    stream.probe(3);
    const sent = [];
    while (stream.hasLost) sent.push(rangeOf(stream.next(maxBytes, 0)));
    expect(sent).toEqual(ranges);
    stream.probe();
    expect([stream.newlyLostBytes, stream.oldestBytes]).toEqual([0, maxBytes]);
  });

  it('is not probed again once it has arrived', () => {
    send(2);
    ack(2, 0, [100, 200]);
    stream.probe(2);
    expect([rangeOf(stream.next(1_000, 0)), stream.hasLost]).toEqual([[0, 100], false]);
  });
});

it.each([
  [99, 0],
  [200, 2],
  [999, 3],
])('the oldest frames within %i bytes are %i', (maxBytes, count) => {
  send(4);
  ack(1, 100);
  expect(stream.oldestWithin(maxBytes)).toEqual({ count, bytes: 100 * count });
});

it.each([
  [100, 102_400],
  [60_000, 1_048_576],
])('a stream with frames of %i bytes has %i bytes in flight at most', (frameBytes, bytes) => {
  stream.write(1, 0, new Uint8Array(1_100_000));
  while (stream.canSend) stream.next(frameBytes, 0);
  expect(stream.sent).toBe(bytes);
});

it('a stream reuses its buffer, and works on after it has freed it', () => {
  for (let i = 1; i <= 100; i++) {
    send(1);
    ack(i, 100 * i);
  }
  expect(stream.bufferBytes).toBe(1_124);
  stream.release();
  expect(stream.bufferBytes).toBe(0);
  stream.write(1, 0, Uint8Array.of(8), Uint8Array.of(7));
  expect([...stream.next(100, 0).bytes.subarray(11)]).toEqual([7, 8]);
});

it.each([
  [{}, true],
  [{ limitedAt: 1 }, false],
  [{ hasStall: true, queueMs: 11 }, false],
  [{ hasStall: true, queueMs: 12 }, true],
])(
  'a stream on a link of 40 ms with %j slows down by itself at 2 s: %s',
  ({ limitedAt = 0, hasStall, queueMs = 0 }, slows) => {
    const flow = Object.assign(new EngineLab().meet(1).flow, { limitedAt });
    pin(flow.path, { hasRecentStall: () => hasStall, queueMs, shortestRoundTripMs: 40 });
    expect(needsRecoveryWindow(flow, 2_000)).toBe(slows);
  },
);

/** The ids of the next writes. A fragment has its size class as id. */
function write(queue, count) {
  const ids = [];
  for (let i = 0; i < count; i++) queue.writeNext({ write: (_, id) => ids.push(id) });
  return ids;
}

describe('a message queue', () => {
  it('gives small messages no credit for the time in which only a large one was waiting', () => {
    const queue = new MessageQueue();
    queue.push(0, 1, 9, new Uint8Array(100_000));
    write(queue, 10);
    for (let i = 0; i < 10; i++) queue.push(1, 1, 9, new Uint8Array(4_096));
    expect(write(queue, 6)).toEqual([9, 9, 1, 9, 1, 9]);
  });

  it('is empty, and counts nothing, once its messages are written or withdrawn', () => {
    const queue = new MessageQueue();
    const messages = [5_000, 10].map(size => queue.push(0, 1, 9, new Uint8Array(size)));
    expect(new MessageQueue().withdraw(messages[1])).toBe(false);
    queue.withdraw(messages[1]);
    expect(write(queue, 3)).toEqual([1, 1, 1]);
    expect([queue.isEmpty, queue.bytes, ...messages.map(({ state }) => state)]).toEqual([
      true,
      0,
      'written',
      'withdrawn',
    ]);
  });
});

it('a retransmission counts from its own time, and the sizes of later frames are their own', () => {
  send(3);
  ack(1, 100);
  stream.probe(2);
  expect([stream.oldestBytes, stream.newlyLostBytes]).toEqual([100, 100]);
  expect([rangeOf(stream.next(200, 70)), stream.oldestSentAt]).toEqual([[100, 300], 70]);
});

it('a frame that the receiver has discarded behind a gap is sent again', () => {
  send(2);
  ack(2, 0, [100, 200]);
  ack(2, 100);
  expect(rangeOf(stream.next(100, 0))).toEqual([100, 200]);
});

it('a long sample counts as twice the round trip of the link and 250 ms', () => {
  send(1);
  stream.onAck({ number: 1, offset: 100, ranges: [] }, 9_000, 400);
  expect(stream.roundTrip.smoothedMs).toBe(1_050);
});

import { describe, expect, it } from 'vitest';
import { Timer } from '../../../../../lib/engine/base/timer-heap.js';
import { DedupeWindow } from '../../../../../lib/engine/broadcast/stream/dedupe-window.js';
import { Gap, Nack } from '../../../../../lib/engine/broadcast/stream/gap.js';
import { LargeMessage } from '../../../../../lib/engine/broadcast/stream/large-message.js';

const timer = new Timer(() => {});

describe('a request', () => {
  it('covers the sequences above its lower bound, up to its upper one', () => {
    expect([3, 4, 6, 7].map(sequence => new Nack(3, 6, 0).covers(sequence))).toEqual([false, true, true, false]);
  });

  it('knows since when it has gone to the same peer', () => {
    const request = new Nack(0, 9, 0);
    ['a', 'b', 'b'].forEach((peer, now) => request.sentTo(peer, 9, now));
    expect(request).toMatchObject({ peer: 'b', peerSince: 1, sentAt: 2, attempts: 3 });
  });

  it.each([
    [[], -Infinity],
    [[100], 110],
    [[100, 110, 120, 140], 180],
  ])('with answers at %j expects more until %d', (times, until) => {
    const request = Object.assign(new Nack(0, 9, 0), { isAnswered: true });
    request.answered(1);
    expect(request.comingUntil).toBe(-Infinity);
    request.sentTo('a', 9, 2);
    for (const now of times) request.answered(now);
    expect(request.comingUntil).toBe(until);
  });

  it.each([
    ['changes ends after every third unanswered attempt', 600, -1, [0, 0, 1, 1, 1, 0]],
    ['counts its attempts anew after an answer', 600, 1, [0, 0, 0, 0, 1, 1]],
    ['keeps its end if it names all that is missing', 512, -1, [0, 0, 0, 0, 0, 0]],
  ])('%s', (_, left, answered, ends) => {
    const request = Object.assign(new Nack(0, 600, 0), { missing: 512, left });
    const taken = ends.map((_end, attempt) => {
      request.sentTo('a', 512, 0);
      if (attempt === answered) request.answered(0);
      request.reverseIfUnanswered();
      return Number(request.isFromEnd);
    });
    expect(taken).toEqual(ends);
  });
});

describe('a gap', () => {
  it('adds up what its requests have counted', () => {
    const gap = new Gap(timer, 0, 0);
    for (const left of [3, Infinity, 4]) gap.add(Object.assign(new Nack(0, 9, 0), { left }));
    expect(gap.left).toBe(7);
  });

  it('has two merged requests counted anew, and due at the earlier time', () => {
    const gap = new Gap(timer, 0, 0);
    for (let i = 0; i <= 128; i++) {
      const request = Object.assign(new Nack(i, i + 1, 0), { retryAt: 50 + i, missing: 1, left: 1 });
      request.answered(0);
      gap.add(request);
    }
    expect(gap.requests[0]).toMatchObject({
      above: 0,
      upTo: 2,
      retryAt: 50,
      missing: Infinity,
      left: Infinity,
      comingUntil: -Infinity,
    });
  });
});

function windowOf(...arrived) {
  const window = new DedupeWindow(1, 0);
  for (const sequence of arrived) window.add(sequence, 0);
  return window;
}

describe('the missing sequences of a window', () => {
  it('need a report only above what is accounted for, and beyond the highest too', () => {
    const window = windowOf(1, 4, 8);
    window.accountFor(4);
    window.accountFor(2);
    expect([window.firstUnaccounted, window.countUnaccounted(6), window.countUnaccounted(10)]).toEqual([5, 2, 5]);
    window.accountFor(12);
    expect([window.firstUnaccounted, window.countUnaccounted(15)]).toEqual([13, 3]);
  });

  it('are reported once when they are given up, unless they were accounted for', () => {
    const window = windowOf(1, 4, 8);
    window.accountFor(2);
    window.giveUp(5);
    window.giveUp(6);
    expect([window.lost, window.takeUnreported(), window.takeUnreported()]).toEqual([4, 3, 0]);
  });

  it('stop a run of arrivals, also when they lie behind the window', () => {
    const window = windowOf(1, 2, 4, 5);
    expect([0, 2, 3, 9].map(sequence => window.arrivedAfter(sequence))).toEqual([2, 2, 5, 9]);
    window.add(100_000, 0);
    expect(window.arrivedAfter(2)).toBe(2);
    expect(new DedupeWindow(5_000, 0).arrivedAfter(2)).toBe(2);
  });

  it('do not include those of the stream’s earlier window', () => {
    const window = new DedupeWindow(20, 0);
    window.resumeAfter(10);
    window.expectFrom(1);
    expect([window.expectedFrom, window.add(10, 0), window.add(11, 0)]).toEqual([11, 'old', 'new']);
  });

  it('can be listed from their end, in 100 ranges at most', () => {
    const window = windowOf(...Array.from({ length: 150 }, (_, i) => 3 * (i + 1)));
    expect([
      window.aboveLast(3, 0, 450),
      window.aboveLast(3, 0, 9),
      window.aboveLast(50, 440, 999),
      window.aboveLast(512, 0, 450),
    ]).toEqual([445, 4, 440, 149]);
  });
});

describe('a large message', () => {
  it('is coming from behind its highest segment, until 20 ms pass without one', () => {
    const message = new LargeMessage(11, 30, timer);
    expect(message.comingFrom(0)).toBe(Infinity);
    message.grafts = 2;
    for (const sequence of [14, 12]) message.arrived(sequence, 100);
    expect([message.comingFrom(119), message.comingFrom(120), message.grafts]).toEqual([15, Infinity, 0]);
  });

  it('on a slow link is coming for four of its smoothed intervals', () => {
    const message = new LargeMessage(11, 30, timer);
    for (const [sequence, now] of [
      [11, 0],
      [12, 80],
      [13, 170],
    ])
      message.arrived(sequence, now);
    // The interval moves an eighth of the way: to 10 ms, then to 20 ms.
    expect([message.isComing(249), message.isComing(250)]).toEqual([true, false]);
  });
});

import { describe, expect, it } from 'vitest';
import { LateAcks } from '../../../../lib/engine/unicast/late-acks.js';

describe('late acks', () => {
  it('remember a loss for a minute', () => {
    const acks = new LateAcks();
    expect([acks.hasRecentLoss(0), acks.hasRandomLoss(0), acks.isCongested(0)]).toEqual([false, false, false]);
    acks.recordLoss(0);
    expect([59_999, 60_000].map(now => acks.hasRecentLoss(now))).toEqual([true, false]);
    expect([59_999, 60_000].map(now => acks.hasRandomLoss(now))).toEqual([true, false]);
    expect([99, 100].map(now => acks.hasRandomLoss(now, 100))).toEqual([true, false]);
  });

  it.each([
    ['recordLoss', 'recordQueue', 4_999, true],
    ['recordLoss', 'recordQueue', 5_000, false],
    ['recordQueue', 'recordLoss', 4_999, true],
    ['recordQueue', 'recordLoss', 5_000, false],
  ])('after %s() and %s() %i ms apart report congestion: %s', (first, second, ms, isCongested) => {
    const acks = new LateAcks();
    acks[first](0);
    acks[second](ms);
    expect([acks.isCongested(ms), acks.hasRandomLoss(ms)]).toEqual([isCongested, !isCongested]);
  });

  it('report congestion for 5 s, and only later losses as random', () => {
    const acks = new LateAcks();
    acks.recordQueue(0);
    acks.recordLoss(0);
    expect([4_999, 5_000].map(now => acks.isCongested(now))).toEqual([true, false]);
    expect(acks.hasRandomLoss(5_000)).toBe(false);
    acks.recordLoss(5_000);
    expect(acks.hasRandomLoss(5_000)).toBe(true);
  });

  it('take a loss shortly after congestion for a part of it', () => {
    const acks = new LateAcks();
    acks.recordQueue(-1_000);
    acks.recordLoss(0);
    acks.recordLoss(4_999);
    expect(acks.hasRandomLoss(4_999)).toBe(false);
  });

  it('allow for the longest recent pause, which halves in 10 s', () => {
    const acks = new LateAcks();
    acks.recordPause(80, 1_000);
    acks.recordPause(8, 1_000);
    expect([1_000, 11_000].map(now => acks.allowanceMs(now))).toEqual([100, 50]);
    acks.recordPause(2_000, 11_000);
    expect(acks.allowanceMs(11_000)).toBe(500);
  });

  it('allow for no pause on a lossy path', () => {
    const acks = new LateAcks();
    acks.recordPause(80, 0);
    acks.recordLoss(0);
    acks.recordPause(80, 0);
    expect(acks.allowanceMs(0)).toBe(0);
  });
});

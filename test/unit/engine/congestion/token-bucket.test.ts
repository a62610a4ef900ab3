import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { CATCH_UP_MS, TokenBucket } from '../../../../lib/engine/congestion/token-bucket.js';

const sentAfter = (lateMs: number) => {
  const bucket = new TokenBucket(10, 20);
  bucket.readyAt(0);
  bucket.take(20);
  let now = bucket.readyAt(0) + lateMs;
  let sent = 0;
  for (; bucket.readyAt(now) <= now; now += 0.01, sent += 10) bucket.take(10);
  return sent;
};

describe('a bucket', () => {
  it('lets a burst through at once', () => {
    const bucket = new TokenBucket(10, 1_000);
    for (let i = 0; i < 10; i++) {
      expect(bucket.readyAt(0)).toBe(0);
      bucket.take(100);
    }
    expect(bucket.readyAt(0)).toBeGreaterThan(0);
  });

  it('lets one item through that is larger than the burst, and waits the longer for the next', () => {
    const bucket = new TokenBucket(10, 100);
    expect(bucket.readyAt(0)).toBe(0);
    bucket.take(1_100);
    expect(bucket.readyAt(0)).toBeCloseTo(100, 0);
  });

  it('lets the next item through at the time it returned', () => {
    const bucket = new TokenBucket(3, 100);
    bucket.readyAt(0);
    bucket.take(1_234);
    const at = bucket.readyAt(0);
    expect(bucket.readyAt(at - 1)).toBeGreaterThan(at - 1);
    expect(bucket.readyAt(at)).toBe(at);
  });

  it('saves up no more than a burst', () => {
    const bucket = new TokenBucket(10, 1_000);
    bucket.readyAt(0);
    bucket.readyAt(1_000_000);
    bucket.take(1_000);
    expect(bucket.readyAt(1_000_000)).toBeGreaterThan(1_000_000);
  });

  it('makes up for being asked late while something waited, within bounds', () => {
    expect(sentAfter(0)).toBeLessThanOrEqual(20);
    expect(sentAfter(5)).toBeGreaterThanOrEqual(50);
    expect(sentAfter(1_000)).toBeLessThanOrEqual(10 * CATCH_UP_MS + 20);
  });

  it('makes up for nothing when nothing waited', () => {
    const bucket = new TokenBucket(10, 20);
    bucket.readyAt(0);
    bucket.take(10);
    expect(bucket.readyAt(1_000)).toBe(1_000);
    bucket.take(20);
    expect(bucket.readyAt(1_000)).toBeGreaterThan(1_000);
  });

  it('holds its rate over any time, but for a burst and an item', async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 1_500 }), { minLength: 50, maxLength: 200 }), items => {
        const bucket = new TokenBucket(10, 5_000);
        let now = 0;
        let sent = 0;
        const bytesAhead = [];
        for (const item of items) {
          now = bucket.readyAt(now);
          bucket.take(item);
          sent += item;
          bytesAhead.push(sent - 10 * now);
        }
        expect(Math.max(...bytesAhead)).toBeLessThanOrEqual(5_000 + 1_500);
        expect(Math.min(...bytesAhead)).toBeGreaterThanOrEqual(-1);
      }),
      { seed: 1 },
    );
  });
});

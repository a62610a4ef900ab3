import { describe, expect, it } from 'vitest';
import { BroadcastLab, takeFrom } from '../broadcast-lab.js';

const sequencesOf = (ranges: number[]) =>
  ranges.flatMap((first, i) => (i % 2 === 0 ? Array.from({ length: ranges[i + 1] }, (_, n) => first + n) : []));

/**
 * Runs a saturating stream for 3 s. Every 20 ms, `send` returns the sequences that come from the source, which answers
 * no NACK. The other peer answers all. Returns what that peer was asked for, and since when nothing has been missing.
 */
function saturate(send: (tick: number) => number[]) {
  const lab = new BroadcastLab();
  const [source, other] = [lab.link(1), lab.link(2)];
  const asked = [];
  let completeAt = 0;
  lab.segment(source, 1, 0);
  const stream = lab.stream();
  stream.routing.saturatedUntil = Infinity;
  for (let tick = 1; tick <= 150; tick++) {
    const now = 20 * tick;
    lab.advanceTo(now);
    for (const sequence of send(tick)) lab.segment(source, sequence, now);
    takeFrom(source);
    for (const sequence of takeFrom(other).requests.flatMap(sequencesOf)) {
      asked.push(sequence);
      lab.segment(other, sequence, now);
    }
    if (stream.window.hasGap) completeAt = now + 20;
  }
  return { asked, completeAt };
}

describe('retransmission while the stream saturates the link', () => {
  it('asks no other peer while the source fills the gap', () => {
    expect(saturate(tick => [tick === 1 ? 151 : tick])).toEqual({ asked: [], completeAt: 3_000 });
  });

  it('fetches many scattered segments that the source lacks from another peer within 1.5 s', () => {
    const { asked, completeAt } = saturate(tick => [tick <= 50 ? 2 * tick + 1 : tick + 51]);
    expect(new Set(asked).size).toBe(50);
    expect(completeAt).toBeLessThan(1_500);
  });

  it('fetches the oldest segment from another peer although the source fills a later gap', () => {
    const { asked } = saturate(tick => (tick < 10 ? [tick + 2] : tick === 10 ? [200] : [tick + 1]));
    expect(asked).toEqual([2]);
  });
});

import { describe, expect, it } from 'vitest';
import { MAX_PAUSE_MS, RunLimit } from '../../../../lib/engine/congestion/run-limit.js';

function createLink() {
  const limit = new RunLimit();
  const link = { limit, now: 0, counter: 0, received: 0, verdicts: 0, send };
  /** Sends the longest allowed run, and applies its report 10 ms later. Returns its length. */
  function send(lostOf = _length => 0, queued = Infinity) {
    const length = Math.min(queued, limit.maxLength(link.now));
    if (length > 1) limit.onRun(1, link.counter, length);
    // The report request follows in a datagram of its own.
    link.counter += length + 1;
    link.received += length + 1 - lostOf(length);
    if (limit.onReport(1, { counter: link.counter - 1, received: link.received }, (link.now += 10))) link.verdicts++;
    return length;
  }
  return link;
}

const repeat = (count, action) => Array.from({ length: count }, () => action());
const dropAbove = max => length => (length > max ? length : 0);

describe('RunLimit', () => {
  it('doubles with each report, up to 64', () => {
    expect(repeat(7, createLink().send)).toEqual([2, 4, 8, 16, 32, 64, 64]);
  });

  it('allows one trial until a report covers it', () => {
    const limit = new RunLimit();
    limit.onRun(1, 10, 2);
    limit.onReport(1, { counter: 9, received: 10 }, 0);
    expect(limit.maxLength(0)).toBe(1);
    limit.onReport(1, { counter: 10, received: 11 }, 0);
    expect(limit.maxLength(0)).toBe(4);
  });

  it('forgets a trial of an earlier session', () => {
    const limit = new RunLimit();
    limit.onRun(1, 1_000, 2);
    limit.onReport(2, { counter: 5, received: 6 }, 0);
    expect(limit.maxLength(0)).toBe(2);
  });

  it('shrinks to what a short queue holds, and tries more ever less often', () => {
    const { send } = createLink();
    repeat(6, send);
    const lengths = repeat(1_000, () => send(dropAbove(5)));
    expect(lengths.slice(0, 5)).toEqual([64, 32, 16, 8, 4]);
    expect(new Set(lengths.slice(5))).toEqual(new Set([4, 8]));
    expect(lengths.filter(length => length > 4).length).toBeLessThan(10);
  });

  it('keeps backing off although shorter runs pass between the lost ones', () => {
    const { send } = createLink();
    const lengths = repeat(1_000, () => send(dropAbove(4), 5));
    expect(lengths.filter(length => length === 5).length).toBeLessThan(10);
    expect(lengths).toContain(4);
  });

  it('ignores a loss that is shorter than the run', () => {
    const { send } = createLink();
    expect(repeat(7, () => send(length => length - 1)).at(-1)).toBe(64);
  });

  it('reports a path that drops every run once, and keeps trying', () => {
    const link = createLink();
    repeat(50_000, () => link.send(dropAbove(1)));
    expect(link.verdicts).toBe(1);
    link.now += MAX_PAUSE_MS;
    expect(repeat(2, link.send)).toEqual([2, 4]);
  });

  it('reports such a path although a size probe is lost too', () => {
    const link = createLink();
    repeat(200, () => link.send(length => dropAbove(1)(length) + 1));
    expect(link.verdicts).toBe(1);
  });

  it('does not report a path that loses as many datagrams without runs', () => {
    const link = createLink();
    repeat(50_000, () => link.send(() => 2));
    expect(link.verdicts).toBe(0);
  });
});

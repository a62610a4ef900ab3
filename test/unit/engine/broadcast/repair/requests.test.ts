import { beforeEach, describe, expect, it } from 'vitest';
import { Frame } from '../../../../../lib/engine/wire/frame.js';
import { BOOT, ORIGIN } from '../broadcast-lab.js';
import { GossipLab, sentTo, silence } from '../gossip-lab.js';

let lab, a, b;

function start(options = {}) {
  lab = new GossipLab(options);
  [a, b] = [1, 2].map(number => lab.link(number));
  lab.pass(1_000);
}

beforeEach(() => start());

/** Takes what the peer is sent within this time. */
function sentIn(ms, peer) {
  lab.pass(ms);
  return sentTo(peer);
}

describe('backfill', () => {
  it('is not begun for a stream’s first message', () => {
    lab.segment(a, 1);
    expect(lab.stream.isBackfilling).toBe(false);
  });

  it('asks a link that holds the preceding sequence first, and counts its requests', () => {
    lab.segment(b, 5);
    expect([sentIn(20, b).backfills, lab.counters.backfillsRequested]).toEqual([[5], 1]);
  });

  it('gets all its attempts again when a reply has moved the start', () => {
    lab.segment(a, 5);
    lab.pass(5_000);
    const before = lab.counters.backfillsRequested;
    lab.receive(a, [Frame.backfillReply, ORIGIN, BOOT, 5, 1]);
    lab.pass(25_000);
    expect(lab.counters.backfillsRequested - before).toBe(14);
  });

  it('ends with the boot that it was for', () => {
    lab.segment(a, 5);
    lab.segment(a, 1, { boot: BOOT + 1 });
    expect(lab.stream.isBackfilling).toBe(false);
  });
});

describe('a NACK', () => {
  it.each([
    ['is not repeated while a long answer keeps arriving', 40, 1],
    ['is repeated for a few segments although its answer is arriving', 7, 2],
  ])('%s', (_, missing, requests) => {
    lab.unlink(b);
    lab.segment(a, 1);
    lab.segment(a, 2 + missing);
    lab.pass(40);
    for (let sequence = 2; sequence < 7; sequence++) {
      lab.segment(a, sequence);
      lab.pass(sequence < 6 ? 5 : 0);
    }
    expect(lab.counters.repairsRequested).toBe(requests);
  });

  it('ends its backoff when a segment arrives', () => {
    lab.unlink(b);
    lab.segment(a, 1);
    lab.segment(a, 5);
    lab.pass(10_000);
    lab.segment(a, 3);
    lab.drain();
    expect(sentIn(1_200, a).nacks.length).toBeGreaterThan(5);
  });

  it('whose segment then arrives twice widens the reordering window', () => {
    lab.unlink(b);
    lab.segment(a, 1);
    lab.segment(a, 3);
    lab.pass(40);
    lab.segment(a, 2);
    const { timeoutMs } = lab.stream.reordering;
    lab.segment(a, 2);
    expect(lab.stream.reordering.timeoutMs).toBeGreaterThan(timeoutMs);
  });

  it('that proves needless leaves the reordering window at what the delay was', () => {
    lab.segment(a, 1);
    lab.segment(a, 3);
    lab.pass(10);
    lab.segment(b, 2);
    // The mean stays at 10 ms, and the deviation falls from 5 ms by a quarter.
    expect(lab.stream.reordering.timeoutMs).toBe(25);
  });

  it.each([
    ['unresponsive', silence],
    ['no link any more', peer => lab.unlink(peer)],
  ])('for a saturated stream goes to another link if the source is %s', (_, fail) => {
    lab.segment(a, 1);
    lab.segment(a, 3);
    lab.dissemination.tree.saturated(lab.stream, lab.now);
    fail(a);
    expect(sentIn(30, b).nacks).toEqual([[2, 1]]);
  });

  it('for a short gap tries the next link although the first is answering', () => {
    lab.segment(a, 1);
    lab.segment(a, 5);
    lab.pass(40);
    lab.segment(a, 2);
    expect(sentIn(40, b).nacks).toEqual([[3, 2]]);
  });

  it('for a long gap tries the next link when the first has stopped answering for 500 ms', () => {
    lab.segment(a, 1);
    lab.segment(a, 700);
    lab.pass(40);
    lab.segment(a, 2);
    expect([sentIn(490, b).nacks.length, Math.sign(sentIn(600, b).nacks.length)]).toEqual([0, 1]);
  });

  it('is given up after a minute only if it has made no progress for 5 s', () => {
    lab.segment(a, 1);
    lab.segment(a, 30);
    for (let sequence = 2; sequence < 22; sequence++) {
      lab.pass(4_000);
      lab.drain();
      lab.segment(a, sequence);
    }
    expect(lab.counters.drops.segment_lost).toBe(0);
    lab.pass(8_000);
    expect(lab.counters.drops.segment_lost).toBe(8);
  });

  it('is not given up after twice a short cache age while it makes progress', () => {
    start({ repairCache: { maxBytes: 1_000_000, maxAgeMs: 10_000 } });
    lab.segment(a, 1);
    lab.segment(a, 30);
    for (let sequence = 2; sequence < 7; sequence++) {
      lab.pass(8_000);
      lab.segment(a, sequence);
    }
    expect(lab.counters.drops.segment_lost).toBe(0);
  });
});

import { beforeEach, describe, expect, it } from 'vitest';
import { BACKFILL_ATTEMPTS, BACKFILL_DELAY_MS } from '../../../../../lib/engine/broadcast/repair/backfill.js';
import { REPAIR_HORIZON_MS } from '../../../../../lib/engine/broadcast/stream/gap.js';
import type { Peer } from '../../../../../lib/engine/peers/peer.js';
import { Frame } from '../../../../../lib/engine/wire/frame.js';
import { frameReader, framesTo } from '../../../../support/engine/engine-lab.js';
import { BOOT, BroadcastLab, ORIGIN } from '../broadcast-lab.js';

let lab: BroadcastLab;
let peer: Peer;

beforeEach(() => {
  lab = new BroadcastLab();
  peer = lab.link(1);
  lab.dissemination.linkAdded(0);
});

/** The last two elements of the frames of this type that wait for a peer. */
const sent = (type: number, to = peer) => framesTo(to).flatMap(frame => (frame[0] === type ? [frame.slice(3)] : []));

function reply(before: number, count: number, now: number, boot = BOOT) {
  const { reader } = frameReader([Frame.backfillReply, ORIGIN, boot, before, count]);
  lab.dissemination.backfill.onReply(reader, now);
  return reader;
}

/** The count that the node answers with, if it does. */
function answerTo(before: number, ageMs: number, now: number): unknown {
  const { reader } = frameReader([Frame.backfillRequest, ORIGIN, BOOT, before, ageMs]);
  lab.dissemination.backfill.onRequest(peer, reader, now);
  return sent(Frame.backfillReply)[0]?.[1];
}

describe('a node whose stream began late', () => {
  beforeEach(() => lab.segment(peer, 10, 1_000));

  it('asks for the time since its first link', () => {
    lab.dissemination.linkAdded(1_000);
    lab.advanceTo(1_000 + BACKFILL_DELAY_MS);
    expect(sent(Frame.backfillRequest)).toEqual([[10, 1_000 + BACKFILL_DELAY_MS]]);
  });

  it('does not ask when the beginning was merely overtaken', () => {
    lab.segment(peer, 1, 1_005);
    lab.advanceTo(60_000);
    expect(sent(Frame.backfillRequest)).toEqual([]);
  });

  it('asks its links in turn, and gives up when none answers', () => {
    const other = lab.link(2);
    lab.advanceTo(600_000);
    const counts = [peer, other].map(link => sent(Frame.backfillRequest, link).length);
    expect(counts).toEqual([BACKFILL_ATTEMPTS / 2, BACKFILL_ATTEMPTS / 2]);
  });

  it('expects the reported segments and continues from there, despite a duplicate reply', () => {
    reply(10, 3, 1_001);
    reply(10, 3, 1_002);
    expect(lab.stream()!.window.missingRanges(100)).toEqual([7, 3]);
    lab.advanceTo(1_000 + BACKFILL_DELAY_MS);
    expect(sent(Frame.backfillRequest).map(([before]) => before)).toEqual([7]);
  });

  it('counts reported segments that never arrive as lost', () => {
    reply(10, 3, 1_001);
    lab.advanceTo(120_000);
    expect(lab.context.counters.drops.segment_lost).toBe(3);
  });

  it('ignores replies for another boot, below the first sequence, or after it is done', () => {
    reply(10, 3, 1_001, BOOT - 1);
    expect(reply(10, 10, 1_002).failed).toBe(true);
    reply(10, 0, 1_003);
    reply(10, 3, 1_004);
    expect(lab.stream()!.window.hasGap).toBe(false);
  });

  it('requests only the new boot when the origin restarts', () => {
    lab.segment(peer, 4, 1_001, { boot: BOOT + 1 });
    lab.advanceTo(1_001 + BACKFILL_DELAY_MS);
    expect(sent(Frame.backfillRequest).map(([before]) => before)).toEqual([4]);
  });

  it('does not request segments received before the stream expired', () => {
    lab.advanceTo(720_000);
    framesTo(peer);
    lab.segment(peer, 11, 720_000);
    lab.advanceTo(720_000 + BACKFILL_DELAY_MS);
    expect(sent(Frame.backfillRequest)).toEqual([[11, REPAIR_HORIZON_MS]]);
  });
});

describe('a node that is asked', () => {
  beforeEach(() => {
    for (const sequence of [5, 6, 7, 8]) lab.segment(peer, sequence, sequence * 1_000);
  });

  it('counts the segments that came within that time', () => {
    expect([500, 1_500, 3_500, 9_000].map(ageMs => answerTo(9, ageMs, 9_000))).toEqual([0, 1, 3, 4]);
  });

  it('says nothing when it lacks them itself', () => {
    expect(answerTo(12, 500, 9_000)).toBeUndefined();
  });

  it('replies 0 at its own start only after its backfill has covered the same span', () => {
    expect(answerTo(5, 9_000, 9_000)).toBeUndefined();
    reply(5, 0, 9_000);
    expect(answerTo(5, 9_000, 9_000)).toBe(0);
    expect(answerTo(5, 9_001, 9_000)).toBeUndefined();
  });
});

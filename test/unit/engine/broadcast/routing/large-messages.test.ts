import { beforeEach, describe, expect, it } from 'vitest';
import { nodeIdToBytes } from '../../../../../lib/engine/base/node-id.js';
import { MIN_SERVICE_MS } from '../../../../../lib/engine/broadcast/routing/forwarding-requests.js';
import {
  CLAIM_MS,
  MAX_EXCESS_DUPLICATES,
  STALL_MS,
} from '../../../../../lib/engine/broadcast/routing/large-messages.js';
import { FLOOD_SEGMENTS } from '../../../../../lib/engine/broadcast/stream/large-message.js';
import { MAX_REORDERING_MS } from '../../../../../lib/engine/broadcast/stream/reordering-window.js';
import { OUTBOX_BYTES } from '../../../../../lib/engine/peers/outbox.js';
import type { Peer } from '../../../../../lib/engine/peers/peer.js';
import { ForwardingMode } from '../../../../../lib/engine/wire/frame.js';
import { idOf } from '../../../../support/engine/engine-lab.js';
import { checkDissemination } from '../../../../support/engine/invariants.js';
import { BOOT, BroadcastLab, takeFrom } from '../broadcast-lab.js';

const COUNT = 60;
const OWN = { origin: nodeIdToBytes(idOf(0x80)), boot: BOOT };

/** Longer than any stall timeout. */
const STALLED_MS = STALL_MS + MAX_REORDERING_MS + 1;

let lab: BroadcastLab;
let a: Peer;
let b: Peer;
let c: Peer;

beforeEach(() => {
  lab = new BroadcastLab();
  [a, b, c] = [lab.link(1), lab.link(2), lab.link(3)];
});

/** Approximate message size for a segment count, bytes. */
const bytesOf = (segments: number) => new Uint8Array((segments - 0.5) * 1_100);

describe('a local message', () => {
  it('is flooded when it is small', () => {
    lab.broadcast(bytesOf(FLOOD_SEGMENTS), undefined, 100);
    for (const link of [a, b, c]) expect(takeFrom(link)).toMatchObject({ segments: [1, 2, 3, 4], offers: [] });
  });

  it('is offered once to all links when it is large, and not sent', () => {
    lab.broadcast(bytesOf(COUNT), undefined, 100);
    for (const link of [a, b, c]) {
      const { segments, offers } = takeFrom(link);
      expect(segments).toEqual([]);
      expect(offers).toEqual([[1, lab.dissemination.lastSequence]]);
    }
  });

  it('is sent to a link that wants it, from where it wants it', () => {
    lab.broadcast(bytesOf(COUNT), undefined, 100);
    lab.requestMode(a, ForwardingMode.eager, 1, 110, OWN);
    lab.requestMode(b, ForwardingMode.eager, 11, 110, OWN);
    const last = lab.dissemination.lastSequence;
    expect(takeFrom(a).segments).toEqual(Array.from({ length: last }, (_, i) => i + 1));
    expect(takeFrom(b).segments[0]).toBe(11);
    expect(takeFrom(c).segments).toEqual([]);
  });

  it('is sent at once to a link that wanted the last one, and offered to the others', () => {
    lab.broadcast(bytesOf(COUNT), undefined, 100);
    lab.requestMode(a, ForwardingMode.eager, 1, 110, OWN);
    for (const link of [a, b, c]) takeFrom(link);
    const before = lab.dissemination.lastSequence;
    lab.broadcast(bytesOf(COUNT), undefined, 5_000);
    expect(takeFrom(a)).toMatchObject({ offers: [], segments: { length: lab.dissemination.lastSequence - before } });
    expect(takeFrom(b)).toMatchObject({ offers: [[before + 1, expect.any(Number)]], segments: [] });
  });

  it('is sent once despite rapidly repeated grafts', () => {
    lab.broadcast(bytesOf(COUNT), undefined, 100);
    for (let i = 0; i < 10; i++) lab.requestMode(a, ForwardingMode.eager, 1, 110 + i, OWN);
    expect(takeFrom(a).segments.length).toBe(lab.dissemination.lastSequence);
    lab.requestMode(a, ForwardingMode.eager, 1, 120 + MIN_SERVICE_MS, OWN);
    expect(takeFrom(a).segments.length).toBe(lab.dissemination.lastSequence);
  });

  // A small message must not reset the graft while the large one is still queued.
  it('goes on to a link that waits for the last one, though small ones come between', () => {
    const large = bytesOf(FLOOD_SEGMENTS + 2);
    lab.broadcast(large, undefined, 100);
    lab.requestMode(a, ForwardingMode.eager, 1, 110, OWN);
    lab.broadcast(bytesOf(1), undefined, 150);
    expect(lab.broadcast(large, undefined, 200)).toBe('accepted');
    const { segments, offers } = takeFrom(a);
    expect(offers).toEqual([[1, FLOOD_SEGMENTS + 2]]);
    expect(segments.length).toBe(lab.dissemination.lastSequence);
  });

  it('is not sent again while it waits', () => {
    lab.broadcast(bytesOf(COUNT), undefined, 100);
    lab.requestMode(a, ForwardingMode.eager, 11, 110, OWN);
    lab.requestMode(a, ForwardingMode.eager, 5, 120 + MIN_SERVICE_MS, OWN);
    const { segments } = takeFrom(a);
    expect(segments.toSorted((x, y) => x - y)).toEqual(
      Array.from({ length: lab.dissemination.lastSequence - 4 }, (_, i) => i + 5),
    );
  });

  it('is refused while too many bytes are unclaimed', () => {
    const message = new Uint8Array(1_000_000);
    const results = Array.from({ length: 12 }, () => lab.broadcast(message, undefined, 100));
    const accepted = results.filter(result => result === 'accepted').length;
    expect(accepted).toBe(Math.floor(OUTBOX_BYTES / 1_100_000));
    expect(results.at(-1)).toBe('queue_full');
    lab.requestMode(a, ForwardingMode.eager, 1, 110, OWN);
    const more = [120, 121].map(now => lab.broadcast(message, undefined, now));
    expect(more.at(-1)).toBe('queue_full');
    expect(lab.context.counters.drops.outbox_full).toBe(0);
    expect(takeFrom(a).segments.length).toBe(lab.dissemination.lastSequence);
    expect(lab.broadcast(message, undefined, 130)).toBe('accepted');
  });

  it('is accepted again after the claim timeout', () => {
    const message = new Uint8Array(1_000_000);
    for (let i = 0; i < 12; i++) lab.broadcast(message, undefined, 100);
    expect(lab.broadcast(message, undefined, 100 + CLAIM_MS)).toBe('accepted');
  });
});

describe('a remote large message', () => {
  it('is requested from the first peer that offers it', () => {
    lab.offer(a, 1, COUNT, 100);
    lab.offer(b, 1, COUNT, 101);
    expect(takeFrom(a).modes).toEqual([[ForwardingMode.eager, 1]]);
    expect(takeFrom(b).modes).toEqual([]);
  });

  it('is offered once at its first segment, except to its sender and known holders', () => {
    lab.offer(a, 1, COUNT, 100);
    lab.offer(b, 1, COUNT, 100);
    lab.segments(a, 1, COUNT, 110, 1, 1);
    expect(takeFrom(c).offers).toEqual([[1, COUNT]]);
    lab.segments(a, 1, COUNT, 111, 2);
    for (const link of [a, b, c]) expect(takeFrom(link).offers).toEqual([]);
  });

  it('is not offered to the node it comes from', () => {
    const origin = lab.link(0x77);
    lab.segments(a, 1, COUNT, 110);
    expect(takeFrom(origin).offers).toEqual([]);
  });

  it('goes on to those that want it segment by segment, as it comes', () => {
    lab.offer(a, 1, COUNT, 100);
    lab.segments(a, 1, COUNT, 110, 1, 10);
    lab.requestMode(b, ForwardingMode.eager, 1, 120);
    expect(takeFrom(b).segments).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    lab.segments(a, 1, COUNT, 130, 11, 12);
    expect(takeFrom(b).segments).toEqual([11, 12]);
    expect(takeFrom(c).segments).toEqual([]);
  });

  it('comes from the eager peer of the last one: another offer is not taken up', () => {
    lab.offer(a, 1, COUNT, 100);
    lab.segments(a, 1, COUNT, 110);
    takeFrom(a);
    lab.offer(b, COUNT + 1, COUNT, 5_000);
    expect(takeFrom(b).modes).toEqual([]);
    lab.segments(a, COUNT + 1, COUNT, 5_010);
    expect(lab.delivered).toBe(2);
    expect(takeFrom(a).modes).toEqual([]);
  });

  it('is requested again when the previous eager peer only offers it', () => {
    lab.offer(a, 1, COUNT, 100);
    lab.segments(a, 1, COUNT, 110);
    takeFrom(a);
    lab.offer(a, COUNT + 1, COUNT, 5_000);
    expect(takeFrom(a).modes).toEqual([[ForwardingMode.eager, COUNT + 1]]);
  });

  it('ignores further offers once it has begun', () => {
    lab.segments(a, 1, COUNT, 100, 1, 5);
    takeFrom(b);
    lab.offer(b, 1, COUNT, 105);
    expect(takeFrom(b).modes).toEqual([]);
  });

  it('that is over is not begun again by a late offer', () => {
    lab.offer(a, 1, COUNT, 100);
    lab.segments(a, 1, COUNT, 110);
    lab.offer(b, 1, COUNT, 200);
    lab.advanceTo(10_000);
    expect(takeFrom(b)).toMatchObject({ modes: [], requests: [] });
  });

  it('keeps its eager peers when a small message intervenes', () => {
    lab.offer(a, 1, COUNT, 100);
    lab.segments(a, 1, COUNT, 110, 1, 10);
    lab.requestMode(b, ForwardingMode.eager, 1, 120);
    lab.segment(a, COUNT + 1, 130);
    takeFrom(b);
    lab.segments(a, 1, COUNT, 140, 11);
    expect(takeFrom(b).segments).toEqual(Array.from({ length: COUNT - 10 }, (_, i) => i + 11));
    expect(lab.delivered).toBe(2);
  });
});

describe('two eager peers of a large message', () => {
  beforeEach(() => {
    for (const link of [a, b]) {
      lab.offer(link, 1, COUNT, 100);
      lab.stream()!.link(link).receiveMode = ForwardingMode.eager;
    }
    takeFrom(a);
  });

  it('are reduced by pruning the one that sends duplicates', () => {
    for (let sequence = 1; sequence <= MAX_EXCESS_DUPLICATES; sequence++) {
      lab.segments(a, 1, COUNT, 110, sequence, sequence);
      lab.segments(b, 1, COUNT, 111, sequence, sequence);
    }
    expect(takeFrom(b).modes).toEqual([[ForwardingMode.lazy, 0]]);
    expect(takeFrom(a).modes).toEqual([]);
  });

  // A small message resets the local modes, but not those of a peer still sending the large one.
  it('are also reduced when one follows a graft that was reset', () => {
    lab.stream()!.link(b).receiveMode = ForwardingMode.unset;
    lab.segments(a, 1, COUNT, 110, 1, MAX_EXCESS_DUPLICATES);
    lab.segments(b, 1, COUNT, 111, 1, MAX_EXCESS_DUPLICATES);
    expect(takeFrom(b).modes).toEqual([[ForwardingMode.lazy, 0]]);
  });

  it('are kept while each brings what the other has not brought', () => {
    for (let sequence = 1; sequence <= COUNT; sequence += 2) {
      lab.segments(a, 1, COUNT, 110, sequence, sequence);
      lab.segments(b, 1, COUNT, 111, sequence, sequence + 1);
    }
    expect([...takeFrom(a).modes, ...takeFrom(b).modes]).toEqual([]);
  });

  it('are not reduced to none', () => {
    lab.segments(a, 1, COUNT, 110);
    lab.stream()!.link(a).receiveMode = ForwardingMode.lazy;
    for (let i = 0; i < 5; i++) lab.segments(b, 1, COUNT, 111);
    expect(takeFrom(b).modes).toEqual([]);
  });
});

/** It comes at a segment each two milliseconds; from its tenth on, small ones of its origin are there already. */
function comes(upTo: number, small: readonly number[]): void {
  for (let sequence = 1; sequence <= upTo; sequence++) {
    const now = 100 + 2 * sequence;
    lab.advanceTo(now);
    lab.segment(a, sequence, now, { index: sequence - 1, count: COUNT });
    if (sequence === 10) for (const other of small) lab.segment(a, other, now);
  }
}

const requests = () => [a, b, c].flatMap(link => takeFrom(link).requests);

describe('a large message that small ones overtake', () => {
  it('is not NACKed while it is arriving', () => {
    comes(COUNT, [COUNT + 1]);
    expect(requests()).toEqual([]);
    expect(lab.stream()!.window.hasGap).toBe(false);
  });

  it('is asked for from where it stopped', () => {
    comes(30, [COUNT + 1]);
    lab.advanceTo(160 + STALLED_MS);
    expect(requests()[0]).toEqual([31, COUNT - 30]);
  });

  it('is asked for where segments of it were lost on the way', () => {
    comes(20, [COUNT + 1]);
    for (let sequence = 23; sequence <= COUNT; sequence++) {
      const now = 100 + 2 * sequence;
      lab.advanceTo(now);
      lab.segment(a, sequence, now, { index: sequence - 1, count: COUNT });
    }
    expect(requests()[0]).toEqual([21, 2]);
  });

  it('does not NACK a later range unless it is too short for a large message', () => {
    const next = COUNT + 2;
    comes(COUNT - 1, [COUNT + 1, next + 20, next + 20 + FLOOD_SEGMENTS + 1]);
    expect(requests()[0]).toEqual([next + 21, FLOOD_SEGMENTS]);
  });
});

describe('a large message that stalls', () => {
  it('before it began is requested from the next offerer', () => {
    for (const link of [a, b, c]) lab.offer(link, 1, COUNT, 100);
    takeFrom(a);
    lab.advanceTo(100 + STALLED_MS);
    const modes = [a, b, c].map(link => takeFrom(link).modes);
    expect(modes.flat()).toEqual([[ForwardingMode.eager, 1]]);
    expect(modes[0]).toEqual([]);
  });

  it('is asked for to its last segment, however many there are, and however quiet its origin was', () => {
    lab.segment(a, 1, 100);
    lab.offer(a, 2, 2_000, 10_000);
    lab.segments(a, 2, 2_000, 10_010, 2, 10);
    lab.advanceTo(10_010 + STALLED_MS);
    expect(lab.stream()!.window.missingRanges(10_000)).toEqual([11, 1_991]);
    expect(lab.context.counters.drops.segment_lost).toBe(0);
  });

  it('before it began is NACKed when no offerer delivers', () => {
    for (const link of [a, b, c]) lab.offer(link, 1, COUNT, 100);
    lab.advanceTo(100 + 6 * STALLED_MS);
    const requests = [a, b, c].flatMap(link => takeFrom(link).requests);
    expect(requests[0]).toEqual([1, COUNT]);
  });

  it('half way is asked for segment by segment, to its end', () => {
    lab.offer(a, 1, COUNT, 100);
    lab.segments(a, 1, COUNT, 110, 1, 20);
    takeFrom(a);
    lab.advanceTo(110 + 2 * STALLED_MS);
    expect(takeFrom(a).requests[0]).toEqual([21, COUNT - 20]);
  });

  it('has not stalled while segments come', () => {
    lab.offer(a, 1, COUNT, 100);
    for (let sequence = 1; sequence <= COUNT; sequence++) {
      lab.advanceTo(100 + sequence * (STALL_MS / 2));
      lab.segments(a, 1, COUNT, 100 + sequence * (STALL_MS / 2), sequence, sequence);
    }
    expect(lab.context.counters.repairsRequested).toBe(0);
    expect(lab.delivered).toBe(1);
  });

  it('is waited for as long as the round trip to its eager peer takes', () => {
    const far = lab.link(9, 300);
    lab.offer(far, 1, COUNT, 100);
    lab.advanceTo(100 + 600);
    expect(takeFrom(far)).toMatchObject({ modes: [[ForwardingMode.eager, 1]], requests: [] });
  });

  it('ends well when the offerers are gone', () => {
    lab.offer(a, 1, COUNT, 100);
    lab.peers.remove(a);
    lab.dissemination.linkChanged(a, 150);
    lab.advanceTo(120_000);
    expect(lab.context.counters.drops.segment_lost).toBe(COUNT);
    checkDissemination(lab.dissemination);
  });
});

describe('an invalid offer', () => {
  it.each([
    ['of no segments', 1, 0],
    ['of too many segments', 1, 2 ** 16 + 1],
    ['from before the stream', 0, COUNT],
    ['beyond what can be counted', Number.MAX_SAFE_INTEGER - 1, COUNT],
    ['with all that is largest', Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER],
  ])('%s changes nothing', (_, first, count) => {
    lab.offer(a, first, count, 100);
    lab.advanceTo(60_000);
    expect(takeFrom(a)).toMatchObject({ modes: [], requests: [] });
    expect(lab.stream()?.large).toBeUndefined();
  });

  it('terminates near the largest safe integer', () => {
    lab.offer(a, Number.MAX_SAFE_INTEGER - 2 ** 16, 2 ** 16, 100);
    lab.advanceTo(120_000);
    expect(lab.context.counters.drops.segment_lost).toBe(2 ** 16);
  });

  it('of an own message is ignored', () => {
    lab.broadcast(bytesOf(COUNT), undefined, 100);
    lab.offer(a, 1_000, COUNT, 110, OWN);
    expect(takeFrom(a).modes).toEqual([]);
  });
});

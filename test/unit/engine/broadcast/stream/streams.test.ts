import { beforeEach, describe, expect, it, vi } from 'vitest';
import { nodeIdToBytes } from '../../../../../lib/engine/base/node-id.js';
import { OriginStream } from '../../../../../lib/engine/broadcast/stream/origin-stream.js';
import type { Peer } from '../../../../../lib/engine/peers/peer.js';
import { streamTag } from '../../../../../lib/engine/wire/segment-frame.js';
import { idOf } from '../../../../support/engine/engine-lab.js';
import { checkDissemination } from '../../../../support/engine/invariants.js';
import { BOOT, BroadcastLab, ORIGIN, takeFrom } from '../broadcast-lab.js';

const OWN = nodeIdToBytes(idOf(0x80));

/** No link says where the stream starts, so its first message is held until backfill gives up. */
function awaitStart(): void {
  for (let now = 1_250; now <= 20_000; now += 250) {
    peer.lastReceivedAt = now;
    lab.advanceTo(now);
  }
}

let lab: BroadcastLab;
let peer: Peer;

beforeEach(() => {
  lab = new BroadcastLab();
  peer = lab.link(1);
});

const drops = () => lab.context.counters.drops;

/** Sweeps on time, every 10 s. */
function pass(from, to) {
  for (let now = from; now <= to; now += 1_000) {
    lab.advanceTo(now);
    takeFrom(peer);
  }
}

describe('what a stream knows of links', () => {
  it.each([
    ['is forgotten when it was silent for a minute', 71_000, 0],
    ['is kept until then', 59_000, 1],
  ])('%s', (_, silentMs, links) => {
    lab.segment(peer, 500, 100);
    lab.advanceTo(100 + silentMs);
    expect(lab.stream()!.links.size).toBe(links);
  });

  it('is kept as long as something is missing', () => {
    lab.segment(peer, 500, 100);
    lab.ihave(peer, 501, 50_000);
    for (let now = 50_000; now <= 71_000; now += 1_000) lab.advanceTo(now);
    expect(lab.stream()!.links.size).toBe(1);
  });
});

describe('an unknown origin', () => {
  it('by a segment: is wanted from its message on', () => {
    lab.segment(peer, 500, 100, { index: 2, count: 4 });
    expect(lab.stream()!.window.missingRanges(1_000)).toEqual([498, 2]);
    expect(drops().segment_lost).toBe(0);
  });

  it('by an IHAVE: its newest segment is expected and NACKed', () => {
    lab.ihave(peer, 8, 1_000, { ageMs: 100 });
    lab.advanceTo(1_100);
    expect(takeFrom(peer).requests).toContainEqual([8, 1]);
  });

  it('by an IHAVE within a message: the whole message is expected', () => {
    lab.ihave(peer, 540, 1_000);
    expect(lab.stream()!.window.missingRanges(1_000)).toEqual([540, 1]);
    lab.segment(peer, 530, 1_005, { index: 30, count: 60 });
    expect(lab.stream()!.window.missingRanges(1_000)).toEqual([500, 30, 531, 10]);
    for (let now = 1_005; now < 1_100; now++) lab.advanceTo(now);
    const asked = takeFrom(peer).requests.flatMap(ranges => ranges.filter((_, i) => i % 2 === 0));
    expect(asked).toContain(500);
  });

  it('by an IHAVE: its message of 60 segments completes in any order', () => {
    lab.ihave(peer, 540, 1_000);
    lab.segments(peer, 500, 60, 1_001, 530);
    lab.segments(peer, 500, 60, 1_002, 500, 529);
    awaitStart();
    expect(lab.delivered).toBe(1);
    expect(lab.stream()!.window.hasGap).toBe(false);
  });

  it('by an offer: what is offered is wanted, and nothing before', () => {
    lab.offer(peer, 100_000, 60, 1_000);
    expect(takeFrom(peer).modes).toEqual([[1, 100_000]]);
    lab.segments(peer, 100_000, 60, 1_010);
    awaitStart();
    expect(lab.delivered).toBe(1);
    expect([drops().segment_lost, lab.context.counters.repairsRequested]).toEqual([0, 0]);
  });

  it('is ignored when its newest segment predates the first link', () => {
    lab.dissemination.linkAdded(5_000);
    const late = lab.meet(3, { now: 5_000, isSubscriber: true });
    lab.ihave(late, 8, 5_500, { ageMs: 600 });
    expect(lab.stream()).toBeUndefined();
    lab.ihave(late, 8, 5_500, { ageMs: 400 });
    expect(lab.stream()).toBeDefined();
  });

  it('is expected when its newest segment predates only the announcing link', () => {
    lab.dissemination.linkAdded(0);
    lab.ihave(lab.meet(3, { now: 5_000, isSubscriber: true }), 8, 5_500, { ageMs: 600 });
    expect(lab.stream()!.window.missingRanges(1_000)).toEqual([8, 1]);
  });

  it('is ignored when it has sent nothing', () => {
    lab.ihave(peer, 0, 1_000);
    expect(lab.stream()).toBeUndefined();
  });
});

describe('a restarted origin', () => {
  beforeEach(() => {
    for (const sequence of [1, 2, 9]) lab.segment(peer, sequence, 100);
  });

  it('is detected by a segment, and gaps of the old boot count as lost', () => {
    lab.segment(peer, 1, 200, { boot: BOOT + 1 });
    expect(lab.stream()).toMatchObject({ boot: BOOT + 1, newest: 1 });
    expect(drops().segment_lost).toBe(6);
    expect(lab.delivered).toBe(4);
  });

  it('is detected by an IHAVE', () => {
    lab.ihave(peer, 2, 200, { boot: BOOT + 1 });
    expect(lab.stream()!.boot).toBe(BOOT + 1);
    lab.advanceTo(300);
    expect(takeFrom(peer).requests).toContainEqual([2, 1]);
  });

  it('is detected by an offer', () => {
    lab.offer(peer, 3, 60, 200, { boot: BOOT + 1 });
    expect(lab.stream()!.boot).toBe(BOOT + 1);
    expect(takeFrom(peer).modes).toEqual([[1, 3]]);
  });

  it('causes no more NACKs or IHAVEs for the old boot', () => {
    lab.segment(peer, 1, 101, { boot: BOOT + 1 });
    const other = lab.feed(2);
    takeFrom(peer);
    lab.advanceTo(60_000);
    expect(takeFrom(peer).requests).toEqual([]);
    expect(new Set(takeFrom(other).ihaves.map(({ newest }) => newest))).toEqual(new Set([1]));
  });

  it('has segments, IHAVEs and offers of older boots ignored', () => {
    lab.segment(peer, 1, 200, { boot: BOOT - 1 });
    lab.ihave(peer, 99, 200, { boot: BOOT - 1 });
    lab.offer(peer, 99, 60, 200, { boot: BOOT - 1 });
    expect(lab.stream()).toMatchObject({ boot: BOOT, newest: 9, window: { highest: 9 } });
    expect(drops().stale_segment).toBe(1);
    expect(takeFrom(peer).modes).toEqual([]);
  });

  it('is never the local node, whatever peers send', () => {
    lab.ihave(peer, 99, 200, { origin: OWN, boot: BOOT + 1 });
    lab.offer(peer, 99, 60, 200, { origin: OWN, boot: BOOT + 1 });
    lab.segment(peer, 99, 200, { origin: OWN, boot: BOOT + 1 });
    expect(lab.stream(OWN)).toMatchObject({ boot: BOOT, newest: 0 });
    expect(drops().own_segment).toBe(1);
  });
});

describe('a continuation', () => {
  const tag = streamTag(ORIGIN, BOOT);

  it('belongs to the stream that has its tag', () => {
    lab.segment(peer, 1, 100, { count: 2 });
    lab.continuation(peer, tag, 2, 101);
    expect(lab.delivered).toBe(1);
  });

  it('of an unknown stream is dropped and counted', () => {
    lab.continuation(peer, tag, 2, 100);
    expect(drops().unknown_stream).toBe(1);
    expect(lab.stream()).toBeUndefined();
  });

  it('that came before its stream was known is asked for then', () => {
    lab.continuation(peer, tag, 2, 100);
    lab.segment(peer, 1, 101, { count: 2 });
    lab.ihave(peer, 2, 110);
    lab.advanceTo(200);
    expect(takeFrom(peer).requests).toContainEqual([2, 1]);
  });

  it('of a former boot is not taken for one of this', () => {
    lab.segment(peer, 1, 100, { count: 2 });
    lab.segment(peer, 1, 200, { boot: BOOT + 1, count: 2 });
    lab.continuation(peer, tag, 2, 201);
    expect(drops().unknown_stream).toBe(1);
    lab.continuation(peer, streamTag(ORIGIN, BOOT + 1), 2, 202);
    expect(lab.delivered).toBe(1);
  });

  it('of our own that comes back is dropped', () => {
    lab.continuation(peer, streamTag(OWN, BOOT), 2, 100);
    expect(drops().own_segment).toBe(1);
  });

  it('of a stream that was forgotten is of an unknown one', () => {
    lab.segment(peer, 1, 100, { count: 2 });
    lab.advanceTo(12 * 60_000);
    lab.continuation(peer, tag, 2, 12 * 60_000);
    expect(drops().unknown_stream).toBe(1);
  });
});

describe('an origin that was silent for long', () => {
  it('is forgotten with all that was in flight for it', () => {
    lab.segment(peer, 1, 100);
    lab.offer(peer, 2, 60, 200);
    lab.segment(peer, 10, 300, { origin: new Uint8Array(16).fill(3) });
    lab.advanceTo(12 * 60_000);
    expect([lab.stream(), lab.stream(new Uint8Array(16).fill(3))]).toEqual([undefined, undefined]);
    // What is left is the sweep itself.
    expect(lab.context.timers.size).toBe(1);
    checkDissemination(lab.dissemination);
  });

  it('keeps its held messages through the first sweep after a freeze, so that the gap is reported first', () => {
    lab.segment(peer, 1, 100);
    lab.segment(peer, 3, 100);
    lab.dissemination.retransmission.forget(lab.stream());
    lab.dissemination.streams.removeIdle(12 * 60_000);
    expect(lab.delivered).toBe(1);
    lab.dissemination.streams.removeIdle(12 * 60_000 + 10_000);
    expect([lab.delivered, lab.stream()]).toEqual([2, undefined]);
  });

  it('is found again by its id', () => {
    lab.segment(peer, 1, 100);
    lab.advanceTo(12 * 60_000);
    lab.segment(peer, 2, 12 * 60_000);
    expect(lab.stream(ORIGIN)).toMatchObject({ newest: 2 });
    expect(lab.delivered).toBe(2);
  });
});

describe('the stream of a member that was silent for an hour', () => {
  const MINUTE = 60_000;
  const HOUR = 60 * MINUTE;
  const member = { id: idOf(0x77), incarnation: 1, state: 'up', endpoint: { address: '10.0.0.9', port: 1 }, zone: 'a' };

  beforeEach(() => {
    lab.members.merge(member, 0);
    lab.segment(peer, 5, 100);
    pass(1_000, HOUR);
  });

  it('is not visited by sweeps, and its position is still reported', () => {
    const { streams } = lab.dissemination;
    const isLive = vi.spyOn(lab.members, 'isLive');
    const get = vi.spyOn(streams.table, 'get');
    pass(HOUR, HOUR + MINUTE);
    expect([...isLive.mock.calls, ...get.mock.calls].flat()).not.toContain(member.id);
    expect(streams.positions.reported()).toEqual([lab.stream().position]);
  });

  it.each([
    ['a segment', () => lab.segment(peer, 6, HOUR)],
    ['an IHAVE', () => lab.ihave(peer, 5, HOUR)],
  ])('forgets again what it knows of a link after %s', (_, arrive) => {
    arrive();
    expect(lab.stream().links.size).toBe(1);
    pass(HOUR, HOUR + 2 * MINUTE);
    expect(lab.stream().links.size).toBe(0);
  });

  it('is removed ten minutes after the member has gone, and its position counts as departed since then', () => {
    const { position } = lab.stream();
    lab.members.merge({ ...member, state: 'left' }, HOUR);
    pass(HOUR, HOUR + 10 * MINUTE);
    expect(lab.stream()).toBeDefined();
    pass(HOUR + 10 * MINUTE, HOUR + 11 * MINUTE);
    expect([lab.stream(), position.presentAt]).toEqual([undefined, HOUR + 10 * MINUTE]);
  });

  it('is removed when its segments count as stale', () => {
    lab.segment(peer, 1, HOUR, { boot: BOOT - 1 });
    pass(HOUR, HOUR + MINUTE);
    expect(lab.stream()).toBeUndefined();
  });

  it('stays when the empty position of another member goes with that member', () => {
    const { streams } = lab.dissemination;
    const other = { ...member, id: idOf(0x78) };
    lab.members.merge(other, HOUR);
    streams.positionOf(other.id, BOOT);
    pass(HOUR, HOUR + MINUTE);
    expect(streams.positions.get(other.id)).toBeDefined();
    lab.members.merge({ ...other, state: 'left' }, HOUR + MINUTE);
    pass(HOUR + MINUTE, HOUR + 2 * MINUTE);
    expect([streams.positions.get(other.id), lab.stream()?.newest]).toEqual([undefined, 5]);
  });
});

it('the streams of a thousand departed origins are removed as soon as that of one', () => {
  for (let i = 0; i < 1_000; i++) lab.segment(peer, 1, 100, { origin: nodeIdToBytes(idOf(0x1000 + i)) });
  const { streams } = lab.dissemination;
  streams.removeIdle(12 * 60_000);
  streams.removeIdle(12 * 60_000 + 10_000);
  expect([...streams.table]).toEqual([streams.own]);
});

it('keeps no view of the datagram that has brought an origin', () => {
  const datagram = Buffer.alloc(1_200, 1);
  expect(new OriginStream(datagram.subarray(8, 24), BOOT, 1, 0).idBytes.buffer.byteLength).toBe(16);
});

import { beforeEach, describe, expect, it } from 'vitest';
import { nodeIdToBytes } from '../../../../../lib/engine/base/node-id.js';
import { CacheServer } from '../../../../../lib/engine/broadcast/repair/cache-server.js';
import {
  MAX_REPAIR_RETRY_MS,
  REPAIR_BACKOFF,
  REPAIR_RETRY_MS,
  REPAIR_RETRY_ROUND_TRIPS,
  Retransmission,
} from '../../../../../lib/engine/broadcast/repair/retransmission.js';
import { REPAIR_HORIZON_MS } from '../../../../../lib/engine/broadcast/stream/gap.js';
import { OriginStream } from '../../../../../lib/engine/broadcast/stream/origin-stream.js';
import { OriginTable } from '../../../../../lib/engine/broadcast/stream/origin-table.js';
import { MAX_REORDERING_MS, MIN_REORDERING_MS } from '../../../../../lib/engine/broadcast/stream/reordering-window.js';
import { SegmentCache } from '../../../../../lib/engine/broadcast/stream/segment-cache.js';
import { CACHE_MS } from '../../../../../lib/engine/context/engine-options.js';
import { Priority } from '../../../../../lib/engine/peers/outbox.js';
import type { Peer } from '../../../../../lib/engine/peers/peer.js';
import { ForwardingMode, Frame } from '../../../../../lib/engine/wire/frame.js';
import { REPAIR_SEGMENTS } from '../../../../../lib/engine/wire/nack-frame.js';
import { MessagePackWriter } from '../../../../../lib/engine/wire/message-pack-writer.js';
import { Segment, writeSegment } from '../../../../../lib/engine/wire/segment-frame.js';
import { EngineLab, frameReader, framesTo, idOf } from '../../../../support/engine/engine-lab.js';
import { checkRepair } from '../../../../support/engine/invariants.js';

const BOOT = 5;
const ORIGIN = nodeIdToBytes(idOf(0x77));

let lab: EngineLab;
let origins: OriginTable;
let cache: SegmentCache;
let repair: Retransmission;
let server: CacheServer;
let stream: OriginStream;
let peer: Peer;

beforeEach(() => {
  lab = new EngineLab();
  origins = new OriginTable();
  cache = new SegmentCache();
  repair = new Retransmission(lab.context, lab.peers);
  server = new CacheServer(lab.context, lab.peers, origins, cache);
  stream = new OriginStream(ORIGIN, BOOT, 1, 0);
  origins.add(stream);
  peer = linkWith(1, 4);
});

/** A link with a measured round trip, ms. */
function linkWith(number: number, roundTripMs: number): Peer {
  const link = lab.meet(number, { isSubscriber: true });
  link.roundTrip.sample(roundTripMs, 0);
  return link;
}

/** Receives segments from a peer. Returns which of them counted as retransmissions. */
function arrive(sequences: number[], now: number, from = peer): number[] {
  return sequences.filter(sequence => {
    stream.link(from).provedToHold(sequence);
    const wasKnown = sequence <= stream.window.highest;
    stream.window.add(sequence, now);
    stream.arrived(sequence, now);
    return repair.arrived(stream, from, sequence, wasKnown, now);
  });
}

function request(from: Peer, ranges: number[], boot = BOOT, origin = ORIGIN): void {
  const { reader, length } = frameReader([Frame.nack, origin, boot, ...ranges]);
  server.onNack(from, reader, length, false, 0);
}

/** Any frame of one byte of content. */
const frame = (content: number) => Uint8Array.of(0x92, 0x06, content);

const requestsTo = (to: Peer) => framesTo(to).filter(([type]) => type === Frame.nack);

/** What was asked of a peer, as pairs of first and length. */
const askedOf = (to: Peer) => requestsTo(to).map(each => each.slice(3));

/** All from the first to the last. */
const sequences = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, i) => first + i);

/** Fires the next timer; its time. */
function step(): number {
  const now = lab.context.timers.deadline();
  lab.context.timers.fireDue(now);
  return now;
}

/** Times and recipients of the next NACKs. */
function nextRequests(count: number, among: readonly Peer[]): { at: number; to: Peer }[] {
  const requests: { at: number; to: Peer }[] = [];
  while (requests.length < count) {
    const at = step();
    for (const to of among) for (const _ of requestsTo(to)) requests.push({ at, to });
  }
  return requests;
}

describe('a NACK', () => {
  it('waits for the reordering window', () => {
    const patience = stream.reordering.timeoutMs;
    arrive([1, 3], 100);
    lab.advanceTo(100 + patience - 0.1);
    expect(requestsTo(peer)).toEqual([]);
    lab.advanceTo(100 + patience);
    expect(requestsTo(peer)).toEqual([[Frame.nack, ORIGIN, BOOT, 2, 1]]);
  });

  it('is not sent if the gap closes first', () => {
    arrive([1, 3], 100);
    arrive([2], 100 + MIN_REORDERING_MS / 2);
    lab.advanceTo(10_000);
    expect(requestsTo(peer)).toEqual([]);
    expect(lab.context.counters.repairsRequested).toBe(0);
  });

  it('does not name what became known only while it waited', () => {
    arrive([1, 3], 0);
    arrive([5], stream.reordering.timeoutMs - 1);
    lab.advanceTo(stream.reordering.timeoutMs);
    expect(askedOf(peer)).toEqual([[2, 1]]);
    lab.advanceTo(2 * stream.reordering.timeoutMs);
    expect(askedOf(peer)).toContainEqual([4, 1]);
  });

  it('lists ranges in order, up to the segment limit', () => {
    arrive([2_000, 1, 3, 4, 7], 0);
    lab.advanceTo(stream.reordering.timeoutMs);
    expect(askedOf(peer)).toEqual([[2, 1, 5, 2, 8, REPAIR_SEGMENTS - 3]]);
  });

  it('for a longer gap continues as soon as the answer ends', () => {
    arrive([2_000], 0);
    expect(nextRequests(1, [peer])).toHaveLength(1);
    const askedAt = lab.context.timers.deadline();
    arrive(sequences(1, 511), askedAt - 20);
    expect(lab.context.timers.deadline()).toBe(askedAt);
    arrive([512], askedAt - 10);
    expect(step()).toBe(askedAt - 10);
    expect(askedOf(peer)).toEqual([[513, REPAIR_SEGMENTS]]);
  });

  it('for a longer gap repeats what a finished answer lost', () => {
    arrive([2_000], 0);
    nextRequests(1, [peer]);
    const answeredAt = lab.context.timers.deadline() - 10;
    arrive([...sequences(1, 99), ...sequences(103, 512)], answeredAt);
    expect(step()).toBe(answeredAt);
    expect(askedOf(peer)).toEqual([[100, 3, 513, REPAIR_SEGMENTS - 3]]);
  });

  it('is not retried within a round trip', () => {
    peer.roundTrip.sample(400, 0);
    const roundTripMs = peer.roundTrip.smoothedMs!;
    arrive([1, 3], 0);
    const [first, second] = nextRequests(2, [peer]);
    expect(second!.at - first!.at).toBeGreaterThanOrEqual(REPAIR_RETRY_ROUND_TRIPS * roundTripMs);
    expect(second!.at - first!.at).toBeLessThan(REPAIR_RETRY_ROUND_TRIPS * roundTripMs + REPAIR_RETRY_MS);
  });

  it('backs off up to a limit', () => {
    arrive([1, 3], 0);
    const times = nextRequests(40, [peer]).map(({ at }) => at);
    const pauses = times.slice(1).map((time, i) => time - times[i]!);
    const planned = pauses.map((_, i) => Math.min(MAX_REPAIR_RETRY_MS, REPAIR_RETRY_MS * REPAIR_BACKOFF ** i));
    for (const [i, pause] of pauses.entries()) expect(Math.abs(pause - planned[i]!)).toBeLessThan(1);
    expect(pauses.at(-1)).toBeGreaterThanOrEqual(MAX_REPAIR_RETRY_MS);
  });

  it('is retried for lost retransmissions, however many NACKs are outstanding', () => {
    lab.peers.remove(peer);
    peer = linkWith(2, 80);
    const asked = new Map<number, number>();
    const answers: { at: number; sequence: number }[] = [];
    for (let now = 1; now <= 3_000; now++) {
      while (answers.length > 0 && answers[0]!.at <= now) {
        const { sequence } = answers.shift()!;
        if (!stream.window.has(sequence)) arrive([sequence], now);
      }
      arrive([2 * now + 1], now);
      lab.advanceTo(now);
      for (const [first, length] of (askedOf(peer) as number[][]).flatMap(pairs)) {
        for (const sequence of sequences(first, first + length - 1)) {
          const times = (asked.get(sequence) ?? 0) + 1;
          asked.set(sequence, times);
          // One in four is lost the first time.
          if (times > 1 || sequence % 8 !== 0) answers.push({ at: now + 80, sequence });
        }
      }
    }
    expect(stream.window.settled).toBeGreaterThan(5_000);
    const often = [...asked.values()].filter(times => times > 2).length;
    expect(often / asked.size).toBeLessThan(0.01);
  });

  it('stops when the stream is forgotten', () => {
    arrive([1, 3], 0);
    repair.forget(stream);
    lab.advanceTo(60_000);
    expect(requestsTo(peer)).toEqual([]);
    checkRepair(repair);
  });

  it('has its own timeout, independent of other NACKs', () => {
    arrive([1, 3], 0);
    lab.advanceTo(2_000);
    framesTo(peer);
    arrive([5], 2_000);
    lab.advanceTo(2_000 + 2 * MAX_REPAIR_RETRY_MS);
    const asked = askedOf(peer).map(([first]) => first);
    expect(asked.filter(first => first === 4).length).toBeGreaterThan(3);
    expect(asked.filter(first => first === 2).length).toBeLessThanOrEqual(3);
  });

  it('makes one request of the two oldest when there are too many, and forgets none of them', () => {
    for (let i = 1; i <= 400; i++) {
      arrive([2 * i + 1], i * 4);
      lab.advanceTo(i * 4);
    }
    lab.advanceTo(2_000);
    expect(stream.gap!.requests.length).toBeLessThanOrEqual(128);
    const covered = (sequence: number) => stream.gap!.requests.some(each => each.covers(sequence));
    for (const [first, length] of pairs(stream.window.missingRanges(1_000))) {
      for (let i = 0; i < length; i++) expect(covered(first + i)).toBe(true);
    }
  });
});

const pairs = (ranges: number[]) =>
  Array.from({ length: ranges.length / 2 }, (_, i) => [ranges[2 * i]!, ranges[2 * i + 1]!] as const);

/** The links that get NACKs while the first link slowly fills a long gap, but not the older gap before it. */
function askedWhileFilling(ms: number) {
  lab.peers.remove(peer);
  const links = [linkWith(2, 50), linkWith(3, 52), linkWith(4, 54)];
  const newest = 4 * REPAIR_SEGMENTS;
  for (const link of links) stream.link(link).provedToHold(newest);
  arrive([1, 3, newest], 0, links[0]);
  for (let now = 10, sequence = 4; now < ms; now += 10) {
    lab.advanceTo(now);
    arrive([sequence++], now, links[0]);
  }
  return links.flatMap((link, index) => (requestsTo(link).length > 0 ? [index] : []));
}

describe('choosing the peer for a NACK', () => {
  it('rotates through the fastest links', () => {
    const links = [peer, linkWith(2, 6), linkWith(3, 8), linkWith(4, 60)];
    for (const link of links) stream.link(link).provedToHold(3);
    arrive([1, 3], 0);
    const asked = nextRequests(6, links).map(({ to }) => links.indexOf(to));
    expect(asked).toEqual([0, 1, 2, 0, 1, 2]);
  });

  it('falls back to all links', () => {
    const links = [peer, linkWith(2, 6), linkWith(3, 8), linkWith(4, 60)];
    for (const link of links) stream.link(link).provedToHold(3);
    arrive([1, 3], 0);
    const asked = nextRequests(20, links).map(({ to }) => links.indexOf(to));
    expect(new Set(asked)).toEqual(new Set([0, 1, 2, 3]));
  });

  it('requests the newest end of a long gap when no peer has the oldest', () => {
    arrive([2_001], 0);
    const firsts = Array.from({ length: 9 }, () => {
      for (;;) {
        step();
        const [asked] = askedOf(peer);
        if (asked !== undefined) return asked[0];
      }
    });
    const newest = 2_001 - REPAIR_SEGMENTS;
    expect(firsts).toEqual([1, 1, 1, newest, newest, newest, 1, 1, 1]);
    arrive(sequences(newest, 2_000), lab.context.timers.deadline() - 1);
    lab.advanceTo(120_000);
    expect(lab.context.counters.drops.segment_lost).toBe(newest - 1);
  });

  it('keeps to the peer that is filling a gap of several answers', () => {
    expect(askedWhileFilling(1_900)).toEqual([0]);
  });

  it('tries the others when that peer has left the oldest gap open for 2 s', () => {
    expect(askedWhileFilling(4_000).length).toBeGreaterThan(1);
  });

  it('prefers a proven holder to a slightly nearer link', () => {
    const nearer = linkWith(2, 1);
    arrive([1, 3], 0);
    expect(nextRequests(1, [peer, nearer])[0]!.to).toBe(peer);
  });

  it('prefers a near link to a distant proven holder', () => {
    const far = linkWith(2, 300);
    stream.link(far).provedToHold(3);
    stream.window.add(3, 0);
    repair.watch(stream, 0);
    expect(nextRequests(1, [peer, far])[0]!.to).toBe(peer);
  });

  it('ranks a dependent link last', () => {
    const far = linkWith(2, 300);
    stream.link(peer).receiveMode = ForwardingMode.lazy;
    stream.link(peer).sendMode = ForwardingMode.eager;
    arrive([1, 3], 0, far);
    expect(nextRequests(1, [peer, far])[0]!.to).toBe(far);
  });

  it('prefers a mutually pruned link to more distant ones', () => {
    const far = linkWith(2, 300);
    stream.link(peer).receiveMode = ForwardingMode.lazy;
    stream.link(peer).sendMode = ForwardingMode.lazy;
    arrive([1, 3], 0, far);
    expect(nextRequests(1, [peer, far])[0]!.to).toBe(peer);
  });

  it('takes any remaining link when all holders are gone', () => {
    const other = linkWith(2, 30);
    arrive([1, 3], 0, peer);
    lab.peers.remove(peer);
    expect(nextRequests(1, [other])[0]!.to).toBe(other);
    lab.peers.remove(other);
    lab.advanceTo(60_000);
    expect(repair.pending).toBe(0);
    expect(lab.context.counters.drops.segment_lost).toBe(1);
  });
});

describe('giving up', () => {
  it('happens after the cache age, and is counted once', () => {
    arrive([6, 1, 3], 0);
    lab.advanceTo(CACHE_MS);
    expect(repair.pending).toBe(1);
    lab.advanceTo(CACHE_MS + 2 * MAX_REPAIR_RETRY_MS);
    expect(lab.context.counters.drops.segment_lost).toBe(3);
    expect(repair.pending).toBe(0);
  });

  it('is postponed by progress', () => {
    arrive([5, 1, 3], 0);
    lab.advanceTo(5_000);
    arrive([2], 5_000);
    lab.advanceTo(CACHE_MS + 5_000);
    expect(repair.pending).toBe(1);
    lab.advanceTo(120_000);
    expect(lab.context.counters.drops.segment_lost).toBe(1);
  });

  it('of the oldest leaves what is newer wanted', () => {
    arrive([1, 3], 0);
    lab.advanceTo(8_000);
    arrive([5], 8_000);
    while (lab.context.counters.drops.segment_lost === 0) step();
    expect(stream.window.missingRanges(10)).toEqual([4, 1]);
    expect(repair.pending).toBe(1);
    lab.advanceTo(120_000);
    expect(lab.context.counters.drops.segment_lost).toBe(2);
    expect(repair.pending).toBe(0);
  });

  it('happens eventually despite occasional progress', () => {
    arrive([1, 100], 0);
    let came = 0;
    for (let now = 2_000; now < REPAIR_HORIZON_MS; now += 2_000) {
      lab.advanceTo(now);
      arrive([2 + came++], now);
    }
    expect(repair.pending).toBe(1);
    lab.advanceTo(REPAIR_HORIZON_MS + 6_000);
    expect(repair.pending).toBe(0);
    expect(lab.context.counters.drops.segment_lost).toBe(98 - came);
  });

  it('does not skip an older request that is still active', () => {
    arrive([1, 3], 0);
    lab.advanceTo(100);
    arrive([5], 100);
    // The older request begins anew again and again: its time must not be taken for that of the newer one.
    for (let now = 1_000; now <= REPAIR_HORIZON_MS; now += 1_000) {
      lab.advanceTo(now);
      stream.gap!.requests[0]!.progressAt = now;
    }
    expect(lab.context.counters.drops.segment_lost).toBe(0);
    expect(stream.window.missingRanges(10)).toEqual([2, 1, 4, 1]);
  });
});

describe('a retransmitted segment', () => {
  it('is distinguished from a reordered one', () => {
    const other = linkWith(2, 30);
    arrive([5, 1, 3], 0, peer);
    const [asked] = nextRequests(1, [peer, other]);
    expect(asked!.to).toBe(peer);
    expect(arrive([2], asked!.at + 5, other)).toEqual([]);
    expect(arrive([4], asked!.at + 5, peer)).toEqual([4]);
  });

  it('cannot have come sooner than a round trip after the request', () => {
    arrive([1, 3], 0, peer);
    const [asked] = nextRequests(1, [peer]);
    expect(arrive([2], asked!.at + 1, peer)).toEqual([]);
  });

  it('shrinks the reordering window, while a reordered one widens it', () => {
    const before = stream.reordering.timeoutMs;
    arrive([1, 3], 0, peer);
    const [asked] = nextRequests(1, [peer]);
    arrive([2], asked!.at + 5, peer);
    const after = stream.reordering.timeoutMs;
    expect(after).toBeLessThan(before);
    arrive([5], 1_000, peer);
    arrive([4], 1_000 + MAX_REORDERING_MS, linkWith(2, 30));
    expect(stream.reordering.timeoutMs).toBeGreaterThan(after);
  });

  it('widens the reordering window if it is a duplicate', () => {
    const other = linkWith(2, 30);
    arrive([1, 3], 0, peer);
    const [asked] = nextRequests(1, [peer, other]);
    arrive([2], asked!.at + 1, other);
    const before = stream.reordering.timeoutMs;
    repair.duplicateReceived(stream, peer, 2, asked!.at + 5);
    expect(stream.reordering.timeoutMs).toBeGreaterThan(before);
  });

  it('must come from the peer that got the NACK', () => {
    const other = linkWith(2, 30);
    arrive([1, 3], 0, peer);
    const [asked] = nextRequests(1, [peer, other]);
    arrive([2], asked!.at + 5, peer);
    const before = stream.reordering.timeoutMs;
    repair.duplicateReceived(stream, other, 2, asked!.at + 50);
    expect(stream.reordering.timeoutMs).toBe(before);
  });
});

describe('what a loss costs', () => {
  it('is the reordering window plus two round trips to the nearest link', () => {
    linkWith(2, 300);
    expect(repair.costMs(stream)).toBe(stream.reordering.timeoutMs + 2 * 4);
  });
});

describe('a request from a peer', () => {
  beforeEach(() => {
    for (let sequence = 1; sequence <= 100; sequence++) {
      stream.window.add(sequence, 0);
      cache.add(stream, sequence, 0, frame(sequence));
    }
  });

  it('is answered with the segments that are still held', () => {
    for (const sequence of [101, 102]) stream.window.add(sequence, 0);
    cache.add(stream, 102, 0, frame(102));
    request(peer, [100, 3, 50, 1]);
    expect(framesTo(peer)).toEqual([
      [6, 100],
      [6, 102],
      [6, 50],
    ]);
    expect(lab.context.counters.segmentsRepaired).toBe(3);
  });

  it('is not answered for another boot or an unknown origin', () => {
    request(peer, [1, 5], BOOT + 1);
    request(peer, [1, 5], BOOT, nodeIdToBytes(idOf(0x78)));
    expect(framesTo(peer)).toEqual([]);
  });

  it('skips bulk segments that are still queued for the peer', () => {
    const segment = new Segment();
    const writer = new MessagePackWriter(1_000);
    const write = (sequence: number, count: number) => {
      Object.assign(segment, { hops: 1, origin: ORIGIN, boot: BOOT, sequence, index: Math.min(5, count - 1), count });
      writer.reset();
      writeSegment(writer, segment);
      stream.window.add(sequence, 0);
      cache.add(stream, sequence, 0, writer.take());
      return cache.get(stream, sequence)!;
    };
    for (let sequence = 110; sequence <= 115; sequence++) {
      peer.outbox.push(Priority.bulk, write(sequence, 10), stream.lane);
    }
    write(116, 1);
    peer.outbox.shift(Infinity, true);
    request(peer, [110, 7]);
    expect(peer.outbox.waitingRepairs).toBe(2);
    const sent = framesTo(peer).map(each => each[4] as number);
    expect(sent.sort()).toEqual([110, 111, 112, 113, 114, 115, 116]);
  });

  it('is not answered with an empty range', () => {
    request(peer, [10, 0]);
    request(peer, []);
    expect(framesTo(peer)).toEqual([]);
  });

  it('cannot exceed the retransmission queue limit by repetition', () => {
    for (let i = 0; i < 20; i++) request(peer, [1, 100]);
    expect(framesTo(peer).length).toBe(REPAIR_SEGMENTS);
    request(peer, [1, 100]);
    expect(framesTo(peer).length).toBe(100);
  });

  it('is answered up to the segment limit, however many ranges it has', () => {
    for (let sequence = 101; sequence <= 2_000; sequence++) {
      stream.window.add(sequence, 0);
      cache.add(stream, sequence, 0, frame(1));
    }
    request(peer, [1, 400, 1_000, 400]);
    expect(framesTo(peer).length).toBe(REPAIR_SEGMENTS);
  });

  it('terminates near the largest safe integer', () => {
    request(peer, [Number.MAX_SAFE_INTEGER, 10, 99, Number.MAX_SAFE_INTEGER]);
    expect(framesTo(peer)).toEqual([
      [6, 99],
      [6, 100],
    ]);
  });

  it('is malformed without an id', () => {
    const { reader, length } = frameReader([Frame.nack, 'text', BOOT, 1, 1]);
    server.onNack(peer, reader, length, false, 0);
    expect(reader.failed).toBe(true);
  });
});

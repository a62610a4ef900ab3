import { beforeEach, describe, expect, it } from 'vitest';
import { OriginStream } from '../../../../../lib/engine/broadcast/stream/origin-stream.js';
import { CACHE_SEGMENTS, cacheBytes, SegmentCache } from '../../../../../lib/engine/broadcast/stream/segment-cache.js';
import { SegmentIndex } from '../../../../../lib/engine/broadcast/stream/segment-index.js';
import { Frame } from '../../../../../lib/engine/wire/frame.js';
import { segmentOf } from '../../../../../lib/engine/wire/segment-frame.js';
import { pack } from '../../../../support/engine/insider.js';
import { BOOT, ORIGIN } from '../broadcast-lab.js';
import { SELF } from '../gossip-lab.js';

let cache, stream, other;

function start(maxBytes = 1_000_000) {
  cache = new SegmentCache({ maxBytes, maxAgeMs: 1_000 });
  [stream, other] = [ORIGIN, SELF].map(id => new OriginStream(id, BOOT, 1, 0));
}

beforeEach(() => start());

const frameOf = (sequence, size = 10) => new Uint8Array(size).fill(sequence);
const cachedOf = sequences => sequences.filter(sequence => cache.get(stream, sequence) !== undefined);

function add(sequence, now = 0, size = 10, to = stream) {
  cache.add(to, sequence, now, frameOf(sequence, size));
  to.arrived(sequence, now);
}

/** Caches a real frame for `span` messages. */
function addBatch(first, span, to = stream) {
  const payloads = Array.from({ length: span }, () => new Uint8Array(1));
  const frame = pack(
    span > 1
      ? [Frame.batch, 1, ORIGIN, BOOT, first, payloads]
      : [Frame.segment, 1, ORIGIN, BOOT, first, 0, 1, payloads[0]],
  );
  cache.add(to, first, 0, frame, 0, frame.length, span);
  to.arrived(first + span - 1, 0);
}

it('the default cache holds 16 MiB, or else two of the largest messages in segments', () => {
  expect([1, 100].map(mib => Math.round(cacheBytes(mib * 2 ** 20) / 2 ** 20))).toEqual([16, 220]);
});

describe('a segment leaves the cache', () => {
  it('at its max age, which its position records', () => {
    add(1, 5);
    add(2, 6);
    cache.trim(1_004);
    expect(cachedOf([1, 2])).toEqual([1, 2]);
    cache.trim(1_005);
    expect(cachedOf([1, 2])).toEqual([2]);
    expect(cache).toMatchObject({ length: 1, bytes: 10 });
    expect(stream.position).toMatchObject({ evicted: 1, evictedAt: 5, expired: 1 });
    cache.trim(1_006);
    expect(stream.cached).toBeUndefined();
  });

  it('later by the longest recent wait in a send queue', () => {
    add(1, 0);
    add(2, 500);
    for (const [ms, now] of [
      [100, 0],
      [300, 100],
      [200, 200],
      [0, 1_100],
    ])
      cache.noteSendDelay(ms, now);
    cache.trim(1_299);
    expect(cachedOf([1, 2])).toEqual([1, 2]);
    cache.noteSendDelay(0, 1_101);
    cache.trim(1_299);
    expect(cachedOf([1, 2])).toEqual([2]);
    cache.noteSendDelay(0, 1_201);
    cache.trim(1_500);
    expect(cachedOf([2])).toEqual([]);
  });

  it('when a newer one of any stream needs its bytes', () => {
    start(30);
    for (const sequence of [1, 2, 3]) add(sequence);
    expect(cachedOf([1, 2, 3])).toEqual([1, 2, 3]);
    add(1, 0, 11, other);
    expect(cachedOf([1, 2, 3])).toEqual([3]);
    add(4, 0, 31);
    expect([cachedOf([4]), cache.bytes]).toEqual([[], 0]);
  });

  it('when the cache holds its max number of sequences', () => {
    add(1);
    add(2);
    for (let first = 1; first < CACHE_SEGMENTS; first += 256)
      cache.addSkipped(other, first, first === 1 ? 255 : 256, 0);
    expect([cachedOf([1, 2]), cache.length]).toEqual([[2], CACHE_SEGMENTS]);
  });

  it('without a mark on the position of its origin’s next boot', () => {
    add(1);
    stream.restart(BOOT + 1, 1, 0);
    expect(cachedOf([1])).toEqual([]);
    cache.trim(1_000);
    expect(stream.position.evicted).toBe(0);
  });
});

const sizeOf = sequence => 100 + ((sequence * 617) % 1_000);

describe('the cached bytes', () => {
  it.each([
    [5_000, 60],
    [40_000, 15],
    [40_000, 45],
  ])('stay intact while a cache of %i bytes wraps around, and fills up after %i segments', (maxBytes, sparse) => {
    start(maxBytes);
    const held = [];
    const wrong = [];
    for (let sequence = 1, now = 0; sequence <= 300; sequence++) {
      // At first only a few are young enough, so the ring wraps before it has to grow.
      now += sequence < sparse ? 200 : 0;
      // Every second frame is only a part of its datagram, and so is copied later.
      cache.add(stream, sequence, now, frameOf(sequence, sizeOf(sequence) + (sequence % 2)), 0, sizeOf(sequence));
      held.push({ sequence, now });
      while (held[0].now <= now - 1_000 || held.reduce((sum, each) => sum + sizeOf(each.sequence), 0) > maxBytes)
        held.shift();
      const [{ sequence: oldest }] = held;
      const frame = cache.get(stream, oldest);
      if (cache.length !== held.length || Buffer.compare(frame, frameOf(oldest, sizeOf(oldest))) !== 0)
        wrong.push(sequence);
    }
    expect(wrong).toEqual([]);
    expect(cachedOf(held.map(each => each.sequence))).toHaveLength(held.length);
  });

  it('are copied from the right places of their datagrams', () => {
    const [first, second] = [0, 100].map(base => Uint8Array.from({ length: 20 }, (_, i) => base + i));
    const parts = [
      [first, 2, 4],
      [first, 4, 6],
      [first, 8, 10],
      [second, 10, 12],
    ];
    parts.forEach(([bytes, from, to], i) => cache.add(stream, i + 1, 0, bytes, from, to));
    cache.settle();
    for (const bytes of [first, second]) bytes.fill(0);
    expect([1, 2, 3, 4].flatMap(sequence => [...cache.get(stream, sequence)])).toEqual([2, 3, 4, 5, 8, 9, 110, 111]);
  });

  it('are available before they are settled, and are shared among those who ask', () => {
    cache.add(stream, 1, 0, Uint8Array.of(7, 8, 9), 1, 3);
    expect(cache.get(stream, 1)).toEqual(Uint8Array.of(8, 9));
    expect(cache.get(stream, 1)).toBe(cache.get(stream, 1));
  });
});

describe('a segment is found', () => {
  it('among others that share its slot, until it expires', () => {
    const sequences = [1, 2, 3, 4].map(i => 1 + i * 2 ** 20);
    sequences.forEach((sequence, i) => add(sequence, i));
    expect(sequences.map(sequence => cache.arrivalOf(stream, sequence))).toEqual([0, 1, 2, 3]);
    cache.trim(1_001);
    expect(cachedOf([1, ...sequences])).toEqual(sequences.slice(2));
  });

  it('when it has replaced one sequence of a skipped range', () => {
    cache.addSkipped(stream, 1, 100, 0);
    add(50, 9);
    add(1_000);
    expect(cachedOf([49, 50, 51])).toEqual([50]);
    expect([1, 34, 49, 50, 66, 100, 101].map(sequence => cache.arrivalOf(stream, sequence))).toEqual([
      0,
      0,
      0,
      9,
      0,
      0,
      Infinity,
    ]);
  });

  it.each([
    ['a short range', 12],
    ['a range longer than the cache', 5_000],
  ])('in %s of its stream and boot, without skipped ones', (_, last) => {
    stream = new OriginStream(ORIGIN, BOOT - 1, 1, 0);
    addBatch(10, 1);
    stream.restart(BOOT, 1, 0);
    for (const [first, span] of [
      [1, 2],
      [3, 1],
      [4, 3],
      [7, 1],
    ])
      addBatch(first, span);
    cache.addSkipped(stream, 8, 2, 0);
    addBatch(11, 1, other);
    addBatch(last, 1);
    const from = first => [...cache.from(stream, first)].map(frame => segmentOf(frame).sequence);
    expect([from(5), from(7)]).toEqual([
      [5, 6, 7, last],
      [7, last],
    ]);
  });
});

it('the segments that came after a time are counted back from a sequence', () => {
  for (let sequence = 1; sequence <= 9; sequence++) add(sequence, 10 * sequence);
  expect([0, 10, 45, 70].map(since => cache.countSince(stream, 8, since))).toEqual([7, 6, 3, 0]);
});

describe('an index', () => {
  it('prefers the latest note of a sequence, and forgets a note with its entry only', () => {
    const index = new SegmentIndex();
    index.note(1, 7);
    for (const sequence of [17, 33, 34, 49]) index.noteOverflow(sequence, sequence === 34 ? 33 : sequence);
    index.remove(33, 33, 2);
    index.remove(99, 17, 1);
    expect([1, 17, 33, 34, 49].map(sequence => index.numberOf(sequence))).toEqual([7, 17, 7, 0, 49]);
    index.note(49, 8);
    expect(index.numberOf(49)).toBe(8);
  });

  it.each([
    [1, 64],
    [16, 256],
  ])('for %i segments grows to %i slots at most', (held, size) => {
    const index = Object.assign(new SegmentIndex(), { held });
    while (index.mayGrow && index.size < 4_096) index.grow(undefined, () => false);
    expect(index.size).toBe(size);
  });
});

it('a part of a batch is available before its datagram is settled', () => {
  const frame = pack([Frame.batch, 1, ORIGIN, BOOT, 1, [Uint8Array.of(7), Uint8Array.of(8)]]);
  cache.add(stream, 1, 0, Uint8Array.of(0, ...frame), 1, frame.length + 1, 2);
  expect(cache.get(stream, 2)).toEqual(pack([Frame.segment, 1, ORIGIN, BOOT, 2, 0, 1, Uint8Array.of(8)]));
});

it('a segment is not mistaken for one of another stream, or for a later one in its slot', () => {
  add(1, 0, 10, other);
  add(18);
  expect(cachedOf([1, 2, 18])).toEqual([18]);
});

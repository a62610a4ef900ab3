import * as fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';
import { MAX_FRAME_BYTES } from '../../../lib/engine/base/limits.js';
import { OriginStream } from '../../../lib/engine/broadcast/stream/origin-stream.js';
import { CACHE_SEGMENTS, SegmentCache } from '../../../lib/engine/broadcast/stream/segment-cache.js';
import { CACHE_BYTES, CACHE_MS } from '../../../lib/engine/context/engine-options.js';
import { Frame } from '../../../lib/engine/wire/frame.js';
import { segmentOf } from '../../../lib/engine/wire/segment-frame.js';
import { pack } from '../../support/engine/insider.js';
import { checkCache } from '../../support/engine/invariants.js';

let cache: SegmentCache;
let stream: OriginStream;

beforeEach(() => {
  cache = new SegmentCache();
  stream = new OriginStream(new Uint8Array(16), 1, 1, 0);
});

/** Adds a segment as the engine does: the stream knows of it. */
function add(sequence: number, frame: Uint8Array, now = 0, of = stream): void {
  of.arrived(sequence, now);
  cache.add(of, sequence, now, frame);
}

const frameOf = (sequence: number) => new Uint8Array(1_000).fill(sequence);

const held = (first = 1, of = stream) => [...cache.from(of, first)].map(frame => frame[0]);

describe('the segment cache', () => {
  it('keeps a segment for the max age after its wait in a send queue, and later ones no longer than usual', () => {
    add(1, frameOf(1));
    cache.noteSendDelay(20_000, 20_000);
    cache.noteSendDelay(0, 30_000);
    cache.trim(20_000 + CACHE_MS - 1);
    expect(held()).toEqual([1]);
    add(2, frameOf(2), 20_000 + CACHE_MS);
    expect(held()).toEqual([2]);
    cache.noteSendDelay(0, 30_000 + CACHE_MS);
    cache.trim(20_000 + 2 * CACHE_MS);
    expect(held()).toEqual([]);
  });

  it('holds the bytes that arrived, whatever becomes of the datagram they came in', () => {
    const frame = Uint8Array.of(1, 2, 3);
    add(7, frame);
    frame.fill(0);
    expect(cache.get(stream, 7)).toEqual(Uint8Array.of(1, 2, 3));
    expect(cache.get(stream, 8)).toBeUndefined();
    expect(cache).toMatchObject({ length: 1, bytes: 3 });
  });

  it('holds those that came in one datagram, whatever becomes of it once they are settled', () => {
    const datagram = Uint8Array.of(0, 1, 1, 2, 0, 3, 3);
    for (const [sequence, start, end] of [
      [1, 1, 3],
      [2, 3, 4],
      // What lies between was no segment, or one that was held already.
      [3, 5, 7],
    ] as const) {
      stream.arrived(sequence, 0);
      cache.add(stream, sequence, 0, datagram, start, end);
    }
    expect(cache.get(stream, 2)).toEqual(Uint8Array.of(2));
    cache.settle();
    datagram.fill(9);
    expect([...cache.from(stream, 1)]).toEqual([Uint8Array.of(1, 1), Uint8Array.of(2), Uint8Array.of(3, 3)]);
    checkCache(cache);
  });

  it('holds what it should of datagrams of any number and size of segments, when it has room for few', async () => {
    const segments = fc.array(fc.record({ gap: fc.nat(3), size: fc.integer({ min: 1, max: 400 }) }), { maxLength: 12 });
    // What nobody changes need not be settled. Without anything else in it a datagram is the frame itself.
    const fields = { segments, rest: fc.nat(1), isRead: fc.boolean(), isChanged: fc.boolean() };
    const datagrams = fc.array(fc.record(fields), { maxLength: 30 });
    await fc.assert(
      fc.property(datagrams, fc.integer({ min: 400, max: 3_000 }), (all, maxBytes) => {
        cache = new SegmentCache({ maxBytes, maxAgeMs: CACHE_MS });
        stream = new OriginStream(new Uint8Array(16), 1, 1, 0);
        const frames: Uint8Array[] = [];
        for (const each of all) {
          const datagram = new Uint8Array(each.segments.reduce((sum, { gap, size }) => sum + gap + size, each.rest));
          let at = 0;
          for (const { gap, size } of each.segments) {
            at += gap;
            const sequence = frames.push(new Uint8Array(size).fill(frames.length + 1));
            datagram.set(frames.at(-1)!, at);
            stream.arrived(sequence, 0);
            cache.add(stream, sequence, 0, datagram, at, (at += size));
            const read = each.isRead ? cache.get(stream, sequence)! : frames.at(-1)!;
            expect(Buffer.compare(read, frames.at(-1)!)).toBe(0);
          }
          if (each.isChanged) {
            cache.settle();
            datagram.fill(0);
          }
          checkCache(cache);
          let kept = 0;
          const newest = frames.findLastIndex(frame => (kept += frame.length) > maxBytes) + 1;
          expect(Buffer.concat([...cache.from(stream, 1)]).equals(Buffer.concat(frames.slice(newest)))).toBe(true);
        }
      }),
      { seed: 3, numRuns: 500 },
    );
  });

  it.each(Array.from({ length: 20 }, (_, i) => 10 + i))(
    'copies a part before anything else can take its place: %i segments later',
    later => {
      cache = new SegmentCache({ maxBytes: 2_000, maxAgeMs: CACHE_MS });
      cache.add(stream, 1, 0, new Uint8Array(400), 1, 400);
      for (let sequence = 2; sequence <= later; sequence++) add(sequence, new Uint8Array(300).fill(sequence));
      cache.settle();
      expect(held()).toEqual([-5, -4, -3, -2, -1, 0].map(before => later + before));
    },
  );

  it('gives copies: what waits to be sent does not change when the cache goes on', () => {
    add(1, Uint8Array.of(1));
    const copy = cache.get(stream, 1)!;
    cache.trim(CACHE_MS);
    add(2, Uint8Array.of(2));
    expect(copy).toEqual(Uint8Array.of(1));
  });

  it('holds the bytes that arrived when its memory grows, also after it has begun anew at its front', () => {
    for (let sequence = 1; sequence <= 100; sequence++) {
      // Two come and one goes, so that the memory is full again and again, with its oldest frame anywhere.
      add(sequence, frameOf(sequence), sequence);
      cache.trim(CACHE_MS + sequence / 2);
      const oldest = Math.floor(sequence / 2) + 1;
      for (let each = oldest; each <= sequence; each++)
        expect(Buffer.compare(cache.get(stream, each)!, frameOf(each))).toBe(0);
      expect(cache.length).toBe(sequence - oldest + 1);
    }
  });

  it('lets go of segments when they are too old', () => {
    add(1, Uint8Array.of(1));
    add(2, Uint8Array.of(2), 1_000);
    cache.trim(CACHE_MS - 1);
    expect(held()).toEqual([1, 2]);
    cache.trim(CACHE_MS);
    expect(held()).toEqual([2]);
    cache.trim(CACHE_MS + 1_000);
    expect(cache).toMatchObject({ length: 0, bytes: 0 });
    expect(stream.cached).toBeUndefined();
  });

  it('lets the oldest go when there are too many bytes, whichever stream they are of', () => {
    const other = new OriginStream(new Uint8Array(16).fill(1), 1, 1, 0);
    add(1, new Uint8Array(1_024));
    const most = CACHE_BYTES / 1_024;
    for (let sequence = 1; sequence <= most; sequence++) add(sequence, new Uint8Array(1_024), sequence / 1_000, other);
    checkCache(cache);
    expect(cache.get(stream, 1)).toBeUndefined();
    expect(held(1, other).length).toBe(most);
    expect(cache.bytes).toBe(CACHE_BYTES);
  });

  it('takes none that is too large for all of it', () => {
    cache = new SegmentCache({ maxBytes: 1_000, maxAgeMs: 100 });
    add(1, new Uint8Array(1_001));
    expect(cache.get(stream, 1)).toBeUndefined();
    expect(cache).toMatchObject({ length: 0, bytes: 0 });
  });

  it('does not take segments of an origin’s new boot for those of the old one', () => {
    add(1, new Uint8Array(10));
    add(2, new Uint8Array(10));
    stream.restart(2, 1, 10);
    add(1, new Uint8Array(20), 20);
    expect([cache.get(stream, 1)?.length, cache.get(stream, 2)]).toEqual([20, undefined]);
    cache.trim(CACHE_MS + 10);
    expect(cache.get(stream, 1)?.length).toBe(20);
    expect(cache).toMatchObject({ length: 1, bytes: 20 });
  });

  it('iterates over the cached segments of a stream from a given sequence', () => {
    for (const sequence of [2, 3, 5, 8]) add(sequence, Uint8Array.of(sequence));
    expect([held(1), held(3), held(6), held(9)]).toEqual([[2, 3, 5, 8], [3, 5, 8], [8], []]);
    stream.arrived(Number.MAX_SAFE_INTEGER, 0);
    expect(held(3)).toEqual([3, 5, 8]);
  });
});

describe('many small segments', () => {
  it('are bounded by number, and the newest stay', () => {
    for (let sequence = 1; sequence <= CACHE_SEGMENTS + 1_000; sequence++) {
      add(sequence, Uint8Array.of(sequence & 255), sequence / 100);
    }
    checkCache(cache);
    expect(cache).toMatchObject({ length: CACHE_SEGMENTS, bytes: CACHE_SEGMENTS });
    expect(held().length).toBe(CACHE_SEGMENTS);
    expect([cache.get(stream, 1_000), cache.get(stream, 1_001)]).toEqual([undefined, Uint8Array.of(1_001 & 255)]);
  });
});

describe('segments far apart', () => {
  it('are found while they are few', () => {
    const sequences = [1, 17, 33, 49, 64];
    for (const sequence of sequences) add(sequence, Uint8Array.of(sequence));
    for (const sequence of sequences) expect(cache.get(stream, sequence)).toEqual(Uint8Array.of(sequence));
  });

  it('do not make the cache grow beyond its bounds, and are all found', () => {
    for (let i = 1; i <= 2_000; i++) add(i * 65_536, Uint8Array.of(i & 255));
    checkCache(cache);
    const numbers = Array.from({ length: 2_000 }, (_, i) => i + 1);
    expect(numbers.filter(i => cache.get(stream, i * 65_536)?.[0] !== (i & 255))).toEqual([]);
    const { slots } = stream.cached as unknown as { slots: Int32Array };
    expect(slots.length).toBeLessThanOrEqual(32 * 2_000);
  });

  it('leave the index when they expire', () => {
    for (let i = 1; i <= 100; i++) add(i * 65_536, Uint8Array.of(i));
    add(1, Uint8Array.of(1), 1);
    expect(stream.cached['overflow'].size).toBe(99);
    cache.trim(CACHE_MS);
    expect(stream.cached['overflow']).toBeUndefined();
  });

  it('are found in their latest entry, among batches and skipped ranges in any order', async () => {
    const entry = fc.record({
      block: fc.constantFrom(0, 64, 1_024, 65_536, 2 ** 32),
      offset: fc.integer({ min: 1, max: 40 }),
      span: fc.constantFrom(1, 1, 1, 3, 20, 256),
      isSkipped: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(entry, { maxLength: 40, size: 'max' }), fc.integer({ min: 1, max: 40 }), (entries, kept) => {
        cache = new SegmentCache({ maxBytes: CACHE_BYTES, maxAgeMs: kept });
        stream = new OriginStream(new Uint8Array(16), 1, 1, 0);
        const arrivals = new Map();
        for (const [now, { block, offset, span, isSkipped }] of entries.entries()) {
          const first = block + offset;
          if (isSkipped) cache.addSkipped(stream, first, span, now);
          else cache.add(stream, first, now, new Uint8Array(1), 0, 1, span);
          for (let i = 0; i < span; i++) arrivals.set(first + i, now < entries.length - kept ? Infinity : now);
        }
        expect([...arrivals].filter(([sequence, at]) => cache.arrivalOf(stream, sequence) !== at)).toEqual([]);
      }),
      { seed: 1, numRuns: 300 },
    );
  });
});

describe('any order of segments', () => {
  it('leaves those in the cache that came last', async () => {
    const segment = fc.record({
      stream: fc.nat(2),
      step: fc.oneof(fc.integer({ min: 1, max: 12 }), fc.constantFrom(64, 1_024)),
      bytes: fc.integer({ min: 1, max: MAX_FRAME_BYTES }),
      pauseMs: fc.nat(5),
    });
    await fc.assert(
      fc.property(
        fc.array(segment, { maxLength: 300 }),
        fc.integer({ min: 2_000, max: 60_000 }),
        (segments, maxBytes) => {
          cache = new SegmentCache({ maxBytes, maxAgeMs: 500 });
          const streams = [0, 1, 2].map(id => new OriginStream(new Uint8Array(16).fill(id), 1, 1, 0));
          const model: { of: OriginStream; sequence: number; frame: Uint8Array; at: number }[] = [];
          let now = 0;
          for (const { stream: id, step, bytes, pauseMs } of segments) {
            now += pauseMs;
            const of = streams[id]!;
            const sequence = of.newest + step;
            const frame = new Uint8Array(bytes).fill(sequence);
            add(sequence, frame, now, of);
            model.push({ of, sequence, frame, at: now });
            checkCache(cache);
          }
          while (model.length > 0 && model[0]!.at <= now - 500) model.shift();
          for (let sum = model.reduce((bytes, { frame }) => bytes + frame.length, 0); sum > maxBytes;) {
            sum -= model.shift()!.frame.length;
          }
          expect(cache.length).toBe(model.length);
          for (const { of, sequence, frame } of model) expect(cache.get(of, sequence)).toEqual(frame);
          for (const of of streams) {
            const sequences = model.filter(each => each.of === of).map(({ sequence }) => sequence & 255);
            expect(held(1, of)).toEqual(sequences);
          }
        },
      ),
      { seed: 3, numRuns: 60 },
    );
  });
});

describe('batches in the cache', () => {
  it.each([2, 16, 37, 256])('count as their %i segments, each of which can be found', span => {
    const payloads = Array.from({ length: span }, () => new Uint8Array(0));
    for (let first = 1; first < 70_000; first += span) {
      const frame = pack([Frame.batch, 1, stream.idBytes, 1, first, payloads]);
      stream.arrived(first + span - 1, 0);
      cache.add(stream, first, 0, frame, 0, frame.length, span);
    }
    checkCache(cache);
    const kept = span * Math.floor(CACHE_SEGMENTS / span);
    const evicted = stream.newest - kept;
    expect([cache.length, stream.position.evicted]).toEqual([kept, evicted]);
    expect(cache.get(stream, evicted)).toBeUndefined();
    expect(cache.countSince(stream, stream.newest + 1, -1)).toBe(kept);
    const sequences = [...cache.from(stream, 1)].map(frame => segmentOf(frame)!.sequence);
    expect(sequences.join()).toBe(Array.from({ length: kept }, (_, i) => evicted + 1 + i).join());
    expect(sequences.filter(sequence => cache.arrivalOf(stream, sequence) !== 0)).toEqual([]);
  });
});

it('indexes consecutive segments without spare slots', () => {
  for (let sequence = 1; sequence <= 1_000; sequence++) add(sequence, new Uint8Array(1));
  expect(stream.cached['slots'].length).toBe(1_024);
});

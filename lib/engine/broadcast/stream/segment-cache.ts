import { MAX_FRAME_BYTES, NO_BYTES } from '../../base/limits.js';
import { CACHE_BYTES, CACHE_MS, type SegmentCacheLimits } from '../../context/engine-options.js';
import { SEGMENTED_RATIO } from '../../peers/outbox.js';
import { splitBatch } from '../../wire/batch-frame.js';
import type { OriginStream } from './origin-stream.js';
import { SegmentEntries } from './segment-entries.js';
import { SegmentIndex } from './segment-index.js';

/** Max cached segments, the size of the largest dedupe window. More entries lengthen garbage collection. */
export const CACHE_SEGMENTS = 65_536;

/** Default cache size, bytes. Holds two max-size messages, because links pull large messages from the cache. */
export function cacheBytes(maxMessageBytes: number): number {
  return Math.max(CACHE_BYTES, Math.ceil(2 * SEGMENTED_RATIO * maxMessageBytes));
}

/** Entries and bytes there is room for at first; both double up to their bounds. */
const INITIAL_ENTRIES = 64;
const INITIAL_BYTES = 16_384;

/**
 * Segments of all streams, kept for retransmission and evicted oldest first. Bytes and metadata live in two ring
 * buffers: objects would burden the garbage collector, and views would retain whole datagrams. A batch is one entry.
 */
export class SegmentCache {
  private entries = new SegmentEntries(INITIAL_ENTRIES);
  /** Copies handed out, by entry number, so that peers share one. */
  private readonly lent = new Map<number, WeakRef<Uint8Array>>();
  /** Number of the oldest entry: they are numbered in the order they came, modulo 2^32. */
  private oldest = 0;
  private store = NO_BYTES;
  /** Where the next frame goes, unless it has to begin at the front. */
  private end = 0;
  /** The deferred copy of adjacent frames: source, range and destination offset. */
  private run: Uint8Array | undefined;
  private runStart = 0;
  private runEnd = 0;
  private runPlace = 0;
  /** Send delays of the last `maxAgeMs`, longest first. The first is added to the max age. */
  private readonly delays: { ms: number; at: number }[] = [];
  private extraAgeMs = 0;
  /** Entries, and the segments that they cover. */
  private count = 0;
  length = 0;
  bytes = 0;

  constructor(private readonly limits: SegmentCacheLimits = { maxBytes: CACHE_BYTES, maxAgeMs: CACHE_MS }) {}

  /** Caches a frame of `span` sequences. If it is only part of `bytes`, call `settle()` before changing those. */
  add(
    stream: OriginStream,
    sequence: number,
    now: number,
    bytes: Uint8Array,
    start = 0,
    end = bytes.length,
    span = 1,
  ): void {
    const size = end - start;
    if (!this.makeRoom(size, span, now)) return;
    const place = this.placeFor(size);
    if (size < bytes.length) this.defer(bytes, start, end, place);
    else {
      // The deferred copy may target the same offset.
      this.settle();
      this.store.set(bytes, place);
    }
    this.end = place + size;
    const number = (this.oldest + this.count) | 0;
    this.entries.set(number, stream, sequence, span, now, place, size);
    this.count++;
    this.length += span;
    this.bytes += size;
    for (let i = 0; i < span; i++) this.note(stream, sequence + i, number);
  }

  /** Records when sequences were skipped by a marker, which backfill and baselines need. `add()` may supply them later. */
  addSkipped(stream: OriginStream, sequence: number, span: number, now: number): void {
    this.add(stream, sequence, now, PLACEHOLDER, 0, PLACEHOLDER.length, span);
    this.entries.markSkipped(this.oldest + this.count - 1);
  }

  isSkipped(stream: OriginStream, sequence: number): boolean {
    const number = this.find(stream, sequence);
    return number !== undefined && this.entries.isSkipped(number);
  }

  settle(): void {
    if (this.run === undefined) return;
    this.store.set(this.run.subarray(this.runStart, this.runEnd), this.runPlace);
    this.run = undefined;
  }

  /** A segment's frame, to send; undefined when it is not held. */
  get(stream: OriginStream, sequence: number): Uint8Array | undefined {
    const number = this.find(stream, sequence);
    if (number === undefined || this.entries.isSkipped(number)) return undefined;
    return this.entries.spanOf(number) > 1 ? this.split(number, sequence, sequence)[0] : this.frameOf(number);
  }

  /** When a segment arrived, monotonic ms; Infinity when it is not held. */
  arrivalOf(stream: OriginStream, sequence: number): number {
    const number = this.find(stream, sequence);
    return number === undefined ? Infinity : this.entries.timeOf(number);
  }

  /**
   * Counts the segments directly below `before` that arrived after `since`. Bisects to bound the cost of a peer's
   * request, so it may stop short at a gap.
   */
  countSince(stream: OriginStream, before: number, since: number): number {
    let min = 0;
    let max = Math.min(before - 1, CACHE_SEGMENTS);
    while (min < max) {
      const count = Math.ceil((min + max) / 2);
      const number = this.find(stream, before - count);
      if (number !== undefined && this.entries.timeOf(number) > since) min = count;
      else max = count - 1;
    }
    return min;
  }

  /** A stream's cached frames from `first` on. Scans the range or the cache, whichever is smaller. */
  *from(stream: OriginStream, first: number): IterableIterator<Uint8Array> {
    if (stream.newest - first < this.length) {
      for (let sequence = first; sequence <= stream.newest; sequence++) {
        const frame = this.get(stream, sequence);
        if (frame !== undefined) yield frame;
      }
      return;
    }
    const { oldest, count } = this;
    for (let i = 0; i < count; i++) {
      const number = (oldest + i) | 0;
      const { entries } = this;
      const isOfStream = entries.streamOf(number) === stream && entries.bootOf(number) === stream.boot;
      if (!isOfStream || entries.isSkipped(number)) continue;
      if (entries.spanOf(number) > 1) yield* this.split(number, first);
      else if (entries.sequenceOf(number) >= first) yield this.frameOf(number);
    }
  }

  /**
   * Extends the max age by the send queue delay, so that a segment lost on a slow link can still be retransmitted. The
   * size limits still apply. Call periodically, also when the delay is 0.
   */
  noteSendDelay(ms: number, now: number): void {
    const { delays } = this;
    while (delays.length > 0 && delays.at(-1)!.ms <= ms) delays.pop();
    delays.push({ ms, at: now });
    while (now - delays[0]!.at > this.limits.maxAgeMs) delays.shift();
    // A fraction would change the object's shape in V8, and deoptimize the whole receive path.
    this.extraAgeMs = Math.ceil(delays[0]!.ms);
  }

  /** Evicts expired segments, and others until `moreBytes` fit. */
  trim(now: number, moreBytes = 0): void {
    const { maxBytes, maxAgeMs } = this.limits;
    while (this.count > 0) {
      const isOld = this.entries.timeOf(this.oldest) <= now - maxAgeMs - this.extraAgeMs;
      if (!isOld && this.bytes + moreBytes <= maxBytes) return;
      this.dropOldest();
    }
  }

  /** Returns false if the frame exceeds the whole cache. */
  private makeRoom(size: number, span: number, now: number): boolean {
    while (this.length + span > CACHE_SEGMENTS) this.dropOldest();
    // Entry numbers are preserved, so the streams' indices stay valid.
    if (this.count === this.entries.capacity) this.entries = this.entries.doubled(this.oldest);
    this.trim(now, size);
    return size <= this.limits.maxBytes;
  }

  private defer(bytes: Uint8Array, start: number, end: number, place: number): void {
    const isNext = start === this.runEnd && place === this.runPlace + start - this.runStart;
    if (this.run !== bytes || !isNext) {
      this.settle();
      this.run = bytes;
      this.runStart = start;
      this.runPlace = place;
    }
    this.runEnd = end;
  }

  private note(stream: OriginStream, sequence: number, number: number): void {
    const index = (stream.cached ??= new SegmentIndex());
    index.held++;
    while (this.isSlotTaken(index, stream, sequence, number)) {
      if (!index.mayGrow) return index.noteOverflow(sequence, number);
      this.growIndex(index, stream);
    }
    index.note(sequence, number);
  }

  /** Whether another cached segment needs the sequence's slot. An unused slot holds 0, which may be an entry too. */
  private isSlotTaken(index: SegmentIndex, stream: OriginStream, sequence: number, number: number): boolean {
    const { entries } = this;
    const other = index.numberInSlot(sequence);
    if (!this.holds(other, stream)) return false;
    // A later entry replaces only its own sequence of a range, such as a fetched segment of a skipped one.
    if (entries.covers(other, sequence)) return other !== number && entries.spanOf(other) > index.size;
    return index.nextInSlot(sequence, entries.sequenceOf(other)) <= entries.lastOf(other);
  }

  private growIndex(index: SegmentIndex, stream: OriginStream): void {
    index.grow(this.entries, number => this.holds(number, stream));
  }

  /** The number of a segment's entry; undefined when it is not held. */
  private find(stream: OriginStream, sequence: number): number | undefined {
    const { entries } = this;
    const number = stream.cached?.numberOf(sequence);
    if (number === undefined || !this.holds(number, stream)) return undefined;
    return entries.covers(number, sequence) && entries.bootOf(number) === stream.boot ? number : undefined;
  }

  private holds(number: number, stream: OriginStream): boolean {
    return (number - this.oldest) >>> 0 < this.count && this.entries.streamOf(number) === stream;
  }

  private frameOf(number: number): Uint8Array {
    const lent = this.lent.get(number)?.deref();
    if (lent !== undefined) return lent;
    this.settle();
    const place = this.entries.placeOf(number);
    const frame = this.store.slice(place, place + this.entries.sizeOf(number));
    this.lent.set(number, new WeakRef(frame));
    return frame;
  }

  /** Segment frames from a batch. */
  private split(number: number, first: number, last?: number): Uint8Array[] {
    if (this.entries.lastOf(number) < first) return [];
    this.settle();
    const place = this.entries.placeOf(number);
    return splitBatch(this.store.subarray(place, place + this.entries.sizeOf(number)), first, last);
  }

  /** Where the frame goes; makes room by growing as long as that is allowed, then by dropping the oldest. */
  private placeFor(size: number): number {
    for (;;) {
      const capacity = this.store.length;
      if (this.count === 0 && size <= capacity) return 0;
      const start = this.start;
      const isWrapped = this.count > 0 && this.end <= start;
      if (!isWrapped && this.end + size <= capacity) return this.end;
      if (isWrapped ? this.end + size < start : size < start) return isWrapped ? this.end : 0;
      // Frames never wrap, so allow for unused bytes at the end.
      const max = this.limits.maxBytes + 2 * Math.max(size, MAX_FRAME_BYTES);
      if (capacity < max) this.growStore(Math.min(max, Math.max(INITIAL_BYTES, 2 * capacity)));
      else this.dropOldest();
    }
  }

  private dropOldest(): void {
    const { entries, oldest } = this;
    const stream = entries.streamOf(oldest)!;
    if (entries.bootOf(oldest) === stream.boot) stream.position.evict(entries.lastOf(oldest), entries.timeOf(oldest));
    entries.clear(oldest);
    if (this.lent.size > 0) this.lent.delete(oldest);
    const span = entries.spanOf(oldest);
    stream.cached!.remove(oldest, entries.sequenceOf(oldest), span);
    if (stream.cached!.held === 0) stream.cached = undefined;
    this.length -= span;
    this.bytes -= entries.sizeOf(oldest);
    this.oldest = (this.oldest + 1) | 0;
    if (--this.count > 0) return;
    this.end = 0;
    this.run = undefined;
    // Free the memory that a burst needed.
    if (this.store.length > INITIAL_BYTES) this.store = NO_BYTES;
  }

  /** Where the oldest frame stands. */
  private get start(): number {
    return this.count === 0 ? 0 : this.entries.placeOf(this.oldest);
  }

  /** Grows the ring and unwraps it, with the oldest frame at offset 0. */
  private growStore(capacity: number): void {
    this.settle();
    const { store, start, count, entries } = this;
    const isWrapped = count > 0 && this.end <= start;
    const behind = store.length - start;
    this.store = new Uint8Array(capacity);
    this.store.set(store.subarray(start, isWrapped ? store.length : this.end));
    if (isWrapped) this.store.set(store.subarray(0, this.end), behind);
    for (let i = 0; i < count; i++) {
      const place = entries.placeOf(this.oldest + i);
      entries.move(this.oldest + i, place + (place < start ? behind : -start));
    }
    this.end += isWrapped ? behind : -start;
  }
}

/** Stands in the store for skipped sequences, because the ring cannot hold an empty entry. */
const PLACEHOLDER = new Uint8Array(1);

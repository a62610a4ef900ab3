import type { OriginStream } from './origin-stream.js';

/** 32-bit words per entry: half a CPU cache line. */
const WORDS = 8;

/** Field offsets: the first three in 64-bit floats, the others in words. */
const BOOT = 0;
const SEQUENCE = 1;
const TIME = 2;
const PLACE = 6;
/** The frame's bytes, the flag `SKIPPED`, and above `SPAN_SHIFT` how many sequences follow its first. */
const SIZE = 7;
const SPAN_SHIFT = 24;
const SKIPPED = 1 << 23;

/** Ring buffer of cache metadata. An entry's fields are adjacent, because separate arrays cost a cache miss each. */
export class SegmentEntries {
  private readonly numbers: Float64Array;
  private readonly words: Uint32Array;
  private readonly streams: (OriginStream | undefined)[];

  /** @param capacity a power of two. */
  constructor(readonly capacity: number) {
    this.words = new Uint32Array(WORDS * capacity);
    this.numbers = new Float64Array(this.words.buffer);
    this.streams = Array.from({ length: capacity });
  }

  set(
    number: number,
    stream: OriginStream,
    sequence: number,
    span: number,
    now: number,
    place: number,
    size: number,
  ): void {
    const at = number & (this.capacity - 1);
    const first = (WORDS / 2) * at;
    this.streams[at] = stream;
    this.numbers[first + BOOT] = stream.boot;
    this.numbers[first + SEQUENCE] = sequence;
    this.numbers[first + TIME] = now;
    this.words[WORDS * at + PLACE] = place;
    this.words[WORDS * at + SIZE] = size | ((span - 1) << SPAN_SHIFT);
  }

  /** Releases the entry's reference to its stream. */
  clear(number: number): void {
    this.streams[number & (this.capacity - 1)] = undefined;
  }

  streamOf(number: number): OriginStream | undefined {
    return this.streams[number & (this.capacity - 1)];
  }

  bootOf(number: number): number {
    return this.numbers[(WORDS / 2) * (number & (this.capacity - 1)) + BOOT]!;
  }

  sequenceOf(number: number): number {
    return this.numbers[(WORDS / 2) * (number & (this.capacity - 1)) + SEQUENCE]!;
  }

  /** When it came, monotonic ms. */
  timeOf(number: number): number {
    return this.numbers[(WORDS / 2) * (number & (this.capacity - 1)) + TIME]!;
  }

  /** Where its frame begins in the store, and how long that is, bytes. */
  placeOf(number: number): number {
    return this.words[WORDS * (number & (this.capacity - 1)) + PLACE]!;
  }

  sizeOf(number: number): number {
    return this.words[WORDS * (number & (this.capacity - 1)) + SIZE]! & (SKIPPED - 1);
  }

  /** Whether the entry only records that a marker skipped its sequences. */
  isSkipped(number: number): boolean {
    return (this.words[WORDS * (number & (this.capacity - 1)) + SIZE]! & SKIPPED) !== 0;
  }

  markSkipped(number: number): void {
    this.words[WORDS * (number & (this.capacity - 1)) + SIZE]! |= SKIPPED;
  }

  /** How many sequences the frame covers. */
  spanOf(number: number): number {
    return (this.words[WORDS * (number & (this.capacity - 1)) + SIZE]! >>> SPAN_SHIFT) + 1;
  }

  lastOf(number: number): number {
    return this.sequenceOf(number) + (this.spanOf(number) - 1);
  }

  covers(number: number, sequence: number): boolean {
    return sequence >= this.sequenceOf(number) && sequence <= this.lastOf(number);
  }

  move(number: number, place: number): void {
    this.words[WORDS * (number & (this.capacity - 1)) + PLACE] = place;
  }

  /** Copies a full ring into one of twice the capacity, preserving entry numbers. */
  doubled(oldest: number): SegmentEntries {
    const larger = new SegmentEntries(2 * this.capacity);
    for (let i = 0; i < this.capacity; i++) {
      const from = (oldest + i) & (this.capacity - 1);
      const to = (oldest + i) & (larger.capacity - 1);
      larger.streams[to] = this.streams[from];
      for (let word = 0; word < WORDS; word++) larger.words[WORDS * to + word] = this.words[WORDS * from + word]!;
    }
    return larger;
  }
}

/** Sequences a window remembers at first: 128 bytes an origin, enough for a quiet one. */
export const INITIAL_WINDOW = 1_024;

/**
 * Sequences a window remembers at most: 8 KiB an origin. Covers the largest message (64 MiB in segments of 1,100 bytes)
 * and two seconds at 30,000 segments a second. Smaller, and a slow path's copies arrive behind the window and are lost.
 */
export const LARGEST_WINDOW = 65_536;

/** A window that is filled in less than this is too small for its origin's pace, and doubles; ms. */
export const WINDOW_SPAN_MS = 2_000;

/** Pairs in one list of what is missing. More do not fit a frame. */
const MAX_RANGES = 100;

/** Sliding bitmap of received sequences (RFC 6479). Older ones count as seen. Zeros above `settled` are missing. */
export class DedupeWindow {
  private bits = new Uint32Array(INITIAL_WINDOW / 32);
  /** Everything up to here counts as seen. */
  private floor: number;
  /** Lowest sequence that was ever accepted. */
  private lowest = Infinity;
  private turnedAt: number;
  private turnedSequence: number;
  /** The first sequence that is wanted. */
  expectedFrom: number;
  /** Highest sequence received or announced. */
  highest: number;
  /** All sequences up to here have arrived, are not wanted, or are given up. */
  settled: number;
  /** Expected sequences that were abandoned, including any that arrived later. */
  lost = 0;
  /** Sequences up to here need no `missed` event: they precede the join, or one was raised. They are still accepted. */
  accountedUpTo = 0;
  /** Lost sequences that are not accounted for. */
  private unreported = 0;
  /** No sequence above this one was abandoned. */
  private lostUpTo = 0;

  /** @param expectedFrom the first sequence that is wanted; earlier ones are accepted, but not missed. */
  constructor(expectedFrom: number, now: number) {
    this.expectedFrom = expectedFrom;
    this.highest = expectedFrom - 1;
    this.settled = this.highest;
    this.floor = Math.max(0, this.highest - INITIAL_WINDOW);
    this.turnedAt = now;
    this.turnedSequence = this.highest;
  }

  get size(): number {
    return this.bits.length * 32;
  }

  /** Whether it has arrived, or lies too far back to tell. */
  has(sequence: number): boolean {
    return sequence <= this.floor || (sequence <= this.highest && this.isSet(sequence));
  }

  get hasGap(): boolean {
    return this.settled < this.highest;
  }

  add(sequence: number, now: number): 'new' | 'duplicate' | 'old' {
    if (sequence > this.highest) this.announce(sequence, now);
    else if (sequence <= this.floor) return 'old';
    else if (this.isSet(sequence)) return 'duplicate';
    if (sequence < this.lowest) this.lowest = sequence;
    const position = sequence & (this.size - 1);
    this.bits[position >>> 5]! |= 1 << (position & 31);
    if (sequence === this.settled + 1) this.settled = this.nextMissing(sequence) - 1;
    return 'new';
  }

  /** How many sequences from `first` to `last` have arrived, or lie too far back to tell. */
  countSeen(first: number, last: number): number {
    let count = 0;
    for (let sequence = first; sequence <= Math.min(last, this.highest); sequence++) if (this.has(sequence)) count++;
    return count;
  }

  /** Like `add`, for a range of which either all sequences or none were seen. */
  addRange(first: number, last: number, now: number): 'new' | 'duplicate' | 'old' {
    const verdict = this.add(last, now);
    if (verdict === 'new') for (let sequence = first; sequence < last; sequence++) this.add(sequence, now);
    return verdict;
  }

  /** Learns that sequences up to here exist, without any having arrived. */
  announce(highest: number, now: number): void {
    if (highest <= this.highest) return;
    while (highest - this.floor > this.size && this.size < LARGEST_WINDOW && this.isTooSmall(highest, now)) this.grow();
    const { size } = this;
    if (highest - this.turnedSequence >= size) {
      this.turnedAt = now;
      this.turnedSequence = highest;
    }
    const floor = Math.max(this.floor, highest - size);
    this.giveUp(floor);
    if (highest - this.highest >= size) this.bits.fill(0);
    else this.clear(this.highest + 1, highest);
    this.highest = highest;
    this.floor = floor;
  }

  /** Lowers the first expected sequence, as far as the window reaches. Returns whether it changed. */
  expectFrom(first: number): boolean {
    if (first >= this.expectedFrom) return false;
    // The floor can be lowered safely if nothing at or below it was ever accepted.
    if (first <= this.floor && this.lowest > this.floor) {
      this.widen(this.highest - first + 1);
      this.floor = Math.max(first - 1, this.highest - this.size);
    }
    // Sequences below the window cannot be expected.
    const from = Math.max(first, this.floor + 1);
    if (from >= this.expectedFrom) return false;
    this.expectedFrom = from;
    this.settled = this.nextMissing(this.expectedFrom - 1) - 1;
    return true;
  }

  /** Grows the window to hold a message of this length, whose segments may arrive in any order. */
  widen(sequences: number): void {
    while (this.size < sequences && this.size < LARGEST_WINDOW) this.grow();
  }

  /** Rejects all sequences up to here, which an earlier window of the same stream has seen. For a new window only. */
  resumeAfter(sequence: number): void {
    this.expectFrom(sequence + 1);
    this.floor = Math.max(this.floor, sequence);
    this.lowest = sequence;
  }

  accountFor(upTo: number): void {
    if (upTo > this.accountedUpTo) this.accountedUpTo = upTo;
  }

  /** The end of the run of arrived sequences that follows this one. */
  arrivedAfter(sequence: number): number {
    const isHoleBehind = sequence < this.floor && sequence < Math.max(this.lostUpTo, this.expectedFrom - 1);
    return isHoleBehind ? sequence : Math.max(sequence, this.nextMissing(sequence) - 1);
  }

  /** The lowest missing sequence that is not accounted for; above `highest` if there is none. */
  get firstUnaccounted(): number {
    return Math.max(this.accountedUpTo + 1, this.nextMissing(Math.max(this.settled, this.accountedUpTo)));
  }

  /** How many sequences up to here are missing and not accounted for. */
  countUnaccounted(upTo: number): number {
    return (
      this.countMissingOf(this.accountedUpTo, upTo) + Math.max(0, upTo - Math.max(this.highest, this.accountedUpTo))
    );
  }

  /** How many sequences were lost without being accounted for since the last call. */
  takeUnreported(): number {
    const { unreported } = this;
    this.unreported = 0;
    return unreported;
  }

  /** Counts the missing sequences up to `upTo` as lost. */
  giveUp(upTo: number): void {
    if (upTo <= this.settled) return;
    const known = Math.min(upTo, this.highest);
    this.lostUpTo = Math.max(this.lostUpTo, upTo);
    this.unreported += this.countUnaccounted(upTo);
    this.lost += this.countMissing(Math.max(this.settled, this.floor) + 1, known);
    this.lost += upTo - Math.max(known, this.settled);
    this.settled = upTo < this.highest ? this.nextMissing(upTo) - 1 : upTo;
  }

  /** Up to `max` missing sequences in (above, upTo], ascending, as at most `MAX_RANGES` pairs of first and length. */
  missingRanges(max: number, above = 0, upTo = this.highest): number[] {
    const ranges: number[] = [];
    const last = Math.min(upTo, this.highest);
    let remaining = max;
    let first = this.nextMissing(Math.max(this.settled, above));
    while (first <= last && remaining > 0 && ranges.length < 2 * MAX_RANGES) {
      let end = first + 1;
      while (end <= last && end - first < remaining && !this.isSet(end)) end++;
      ranges.push(first, end - first);
      remaining -= end - first;
      first = this.nextMissing(end - 1);
    }
    return ranges;
  }

  /** Counts the missing sequences in (above, upTo]. */
  countMissingOf(above: number, upTo: number): number {
    return this.countMissing(Math.max(this.settled, above) + 1, Math.min(upTo, this.highest));
  }

  /** The `above` argument with which `missingRanges` lists the newest missing sequences in (above, upTo]. */
  aboveLast(max: number, above: number, upTo: number): number {
    const end = Math.max(this.settled, above);
    let sequence = Math.min(upTo, this.highest);
    let remaining = max;
    let ranges = 0;
    for (let wasSet = true; sequence > end; sequence--) {
      const isSet = this.isSet(sequence);
      if (!isSet && (--remaining < 0 || (wasSet && ++ranges > MAX_RANGES))) break;
      wasSet = isSet;
    }
    return sequence;
  }

  /** Lowest sequence above `from` that has not arrived, at most `highest + 1`. */
  private nextMissing(from: number): number {
    let sequence = Math.max(from, this.floor) + 1;
    while (sequence <= this.highest && this.isSet(sequence)) {
      sequence += (sequence & 31) === 0 && this.wordOf(sequence) === ALL ? 32 : 1;
    }
    return Math.min(sequence, this.highest + 1);
  }

  /** Counts the missing sequences in [first, last]. */
  private countMissing(first: number, last: number): number {
    let count = 0;
    for (let sequence = first; sequence <= last;) {
      const word = (sequence & 31) === 0 && last - sequence >= 31 ? this.wordOf(sequence) : undefined;
      if (word === 0) count += 32;
      if (word === 0 || word === ALL) sequence += 32;
      else if (!this.isSet(sequence++)) count++;
    }
    return count;
  }

  /** The bits of 32 sequences, of which this is the first. */
  private wordOf(sequence: number): number {
    return this.bits[(sequence & (this.size - 1)) >>> 5]!;
  }

  private isTooSmall(highest: number, now: number): boolean {
    // Sliding would abandon expected segments that a slow path may still deliver.
    if (highest - this.size > this.settled) return true;
    // The skipped range may be a quiet origin's large message, still in flight.
    if (highest - this.highest >= this.size / 2) return true;
    return highest - this.turnedSequence >= this.size / 2 && now - this.turnedAt < WINDOW_SPAN_MS;
  }

  private grow(): void {
    const old = this.bits;
    const oldMask = this.size - 1;
    this.bits = new Uint32Array(old.length * 2);
    const mask = this.size - 1;
    for (let sequence = this.floor + 1; sequence <= this.highest; sequence++) {
      const from = sequence & oldMask;
      if ((old[from >>> 5]! & (1 << (from & 31))) === 0) continue;
      const to = sequence & mask;
      this.bits[to >>> 5]! |= 1 << (to & 31);
    }
  }

  private isSet(sequence: number): boolean {
    const position = sequence & (this.size - 1);
    return (this.bits[position >>> 5]! & (1 << (position & 31))) !== 0;
  }

  private clear(first: number, last: number): void {
    for (let sequence = first; sequence <= last;) {
      const position = sequence & (this.size - 1);
      const isWord = (position & 31) === 0 && last - sequence >= 31;
      if (isWord) this.bits[position >>> 5] = 0;
      else this.bits[position >>> 5]! &= ~(1 << (position & 31));
      sequence += isWord ? 32 : 1;
    }
  }
}

/** A word of which all have arrived. */
const ALL = 0xffff_ffff;

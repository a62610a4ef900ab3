/** Slots of an index at first: 64 bytes, for a stream of which little is held. */
const INITIAL_SLOTS = 16;

/** The slots grow up to the larger of these bounds, which keeps all indices to a few MiB even with crafted sequences. */
const SLOTS_ANYWAY = 64;
const SLOTS_PER_SEGMENT = 16;

/** The first and last sequence of each cache entry. */
interface SequenceRanges {
  sequenceOf(number: number): number;
  lastOf(number: number): number;
}

/** Maps sequences to cache entries by their low bits. A collision, as in a sparse stream, goes to a slower map. */
export class SegmentIndex {
  /** How many segments in the cache are of this stream. */
  held = 0;
  private slots = new Int32Array(INITIAL_SLOTS);
  private overflow: Map<number, number> | undefined;

  /** The number that was noted for this sequence, or for another one that shares its slot. */
  numberOf(sequence: number): number {
    return this.overflow?.get(sequence) ?? this.numberInSlot(sequence);
  }

  numberInSlot(sequence: number): number {
    return this.slots[sequence & (this.slots.length - 1)]!;
  }

  note(sequence: number, number: number): void {
    this.overflow?.delete(sequence);
    this.slots[sequence & (this.slots.length - 1)] = number;
  }

  /** Notes a sequence whose slot is taken. */
  noteOverflow(sequence: number, number: number): void {
    this.overflow ??= new Map();
    this.overflow.set(sequence, number);
  }

  /** Call when an entry leaves the cache. */
  remove(number: number, first: number, span: number): void {
    const { overflow } = this;
    this.held -= span;
    if (overflow === undefined) return;
    for (let sequence = first; sequence < first + span; sequence++) {
      if (overflow.get(sequence) === number) overflow.delete(sequence);
    }
    if (overflow.size === 0) this.overflow = undefined;
  }

  /** The first sequence from `from` on that has the same slot as `sequence`. */
  nextInSlot(sequence: number, from: number): number {
    return from + ((sequence - from) & (this.slots.length - 1));
  }

  get size(): number {
    return this.slots.length;
  }

  get mayGrow(): boolean {
    return this.slots.length < Math.max(SLOTS_ANYWAY, SLOTS_PER_SEGMENT * this.held);
  }

  /** Doubles the slots. `isOwn` tells whether an entry is still cached, and of this stream. */
  grow(entries: SequenceRanges, isOwn: (number: number) => boolean): void {
    const { slots } = this;
    const { length } = slots;
    this.slots = new Int32Array(2 * length);
    slots.forEach((number, slot) => {
      if (!isOwn(number)) return;
      const first = entries.sequenceOf(number);
      const last = entries.lastOf(number);
      // Each of the entry's sequences that maps to this slot.
      for (let sequence = first + ((slot - first) & (length - 1)); sequence <= last; sequence += length) {
        this.slots[sequence & (2 * length - 1)] = number;
      }
    });
  }
}

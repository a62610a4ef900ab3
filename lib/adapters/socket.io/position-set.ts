import { countLeading } from '../../runtime/internal.js';

const BLOCK = 32;

/** A sparse bitmap of positions in a log. A search handles a block of 32 positions in one step. */
export class PositionSet {
  /** The first position of each block that has members, ascending. */
  private readonly starts: number[];
  private readonly masks: number[];

  constructor(position: number) {
    this.starts = [startOf(position)];
    this.masks = [bitOf(position)];
  }

  /** The positions in [from, to) that are in any of the included sets and in none of the excluded, descending. */
  static *select(included: PositionSet[], excluded: PositionSet[], from: number, to: number): Generator<number> {
    const includedAt = included.map(set => countBelow(set.starts, to) - 1);
    const excludedAt = excluded.map(set => countBelow(set.starts, to) - 1);
    for (;;) {
      let start = -Infinity;
      for (let i = 0; i < included.length; i++)
        if (includedAt[i]! >= 0) start = Math.max(start, included[i]!.starts[includedAt[i]!]!);
      if (start + BLOCK <= from) return;
      let mask =
        PositionSet.takeBlock(included, includedAt, start) & ~PositionSet.takeBlock(excluded, excludedAt, start);
      while (mask !== 0) {
        const position = start + BLOCK - 1 - Math.clz32(mask);
        if (position < from) return;
        if (position < to) yield position;
        mask ^= bitOf(position);
      }
    }
  }

  /** The union of the sets within one block. Moves each set's cursor below that block. */
  private static takeBlock(sets: PositionSet[], cursors: number[], start: number): number {
    let mask = 0;
    for (let i = 0; i < sets.length; i++) {
      const { starts, masks } = sets[i]!;
      let cursor = cursors[i]!;
      if (cursor >= 0 && starts[cursor]! > start) cursor = countBelow(starts, start + 1) - 1;
      if (cursor >= 0 && starts[cursor] === start) mask |= masks[cursor--]!;
      cursors[i] = cursor;
    }
    return mask;
  }

  /** The members of any of the included sets and of none of the excluded, from a position on, ascending. */
  static union(included: Iterable<PositionSet>, excluded: Iterable<PositionSet>, from: number): number[] {
    const blocks = PositionSet.mergeBlocks(included, from);
    for (const [start, mask] of PositionSet.mergeBlocks(excluded, from))
      if (blocks.has(start)) blocks.set(start, blocks.get(start)! & ~mask);
    const positions: number[] = [];
    for (const [start, mask] of [...blocks].sort(([a], [b]) => a - b))
      for (let position = Math.max(start, from); position < start + BLOCK; position++)
        if (mask & bitOf(position)) positions.push(position);
    return positions;
  }

  private static mergeBlocks(sets: Iterable<PositionSet>, from: number): Map<number, number> {
    const blocks = new Map<number, number>();
    for (const { starts, masks } of sets)
      for (let i = countBelow(starts, startOf(from)); i < starts.length; i++)
        blocks.set(starts[i]!, (blocks.get(starts[i]!) ?? 0) | masks[i]!);
    return blocks;
  }

  /** In blocks. */
  get size(): number {
    return this.starts.length;
  }

  /** No member may be above the position. */
  add(position: number): void {
    if (this.starts.at(-1) === startOf(position)) {
      this.masks[this.masks.length - 1]! |= bitOf(position);
    } else {
      this.starts.push(startOf(position));
      this.masks.push(bitOf(position));
    }
  }

  removeBefore(position: number): void {
    let count = countBelow(this.starts, startOf(position));
    if (this.starts[count] === startOf(position)) {
      this.masks[count]! &= -bitOf(position);
      if (this.masks[count] === 0) count++;
    }
    if (count === 0) return;
    this.starts.splice(0, count);
    this.masks.splice(0, count);
  }
}

export function countBelow(ascending: readonly number[], limit: number): number {
  return countLeading(ascending, each => each < limit);
}

/** Positions outgrow 32 bits within days, so this uses no shifts. */
function startOf(position: number): number {
  return position - (position % BLOCK);
}

function bitOf(position: number): number {
  return 1 << (position % BLOCK);
}

import type { KeyLine } from './outgoing-event.js';

/** Ranks the keys that have blocked events by the memory of those. Every method takes constant time. */
export class KeySizes {
  /** The number of such keys. */
  count = 0;
  /** By the binary logarithm of their size. */
  private readonly ranks: (Set<KeyLine> | undefined)[] = [];

  /** A key that holds at least half as much as any other. */
  get largest(): KeyLine | undefined {
    const [line] = this.ranks.findLast(lines => lines !== undefined && lines.size > 0) ?? [];
    return line;
  }

  /** @param bytes negative to release. */
  charge(line: KeyLine, bytes: number): void {
    const before = rankOf(line);
    line.blockedBytes += bytes;
    const after = rankOf(line);
    if (after === before) return;
    if (before === 0) this.count++;
    else this.ranks[before]!.delete(line);
    if (after === 0) this.count--;
    else (this.ranks[after] ??= new Set()).add(line);
  }
}

/** 0 for a key without blocked events. */
function rankOf({ blockedBytes }: KeyLine): number {
  return Math.ceil(Math.log2(blockedBytes + 1));
}

/** Cache size, a power of two. Applications use few distinct patterns and property names. */
const SLOTS = 512;

/** Longer names are rare, and comparing them costs more than it saves. */
const MAX_BYTES = 31;

/** A direct-mapped cache from bytes to strings, so that a name that comes with every event is allocated once. */
export class RecurringTexts {
  private readonly texts: string[] = Array.from({ length: SLOTS }, () => '');
  /** For each slot, the length of its text and then its bytes. They compare faster than a string's characters. */
  private readonly spellings = new Uint8Array(SLOTS * (1 + MAX_BYTES));
  /** The slot that followed each slot last time. Names recur in the same order, so trying it first saves the hash. */
  private readonly successors = new Uint16Array(SLOTS);
  private slot = 0;

  /** The text of these bytes; undefined when they are not ASCII, or too many. */
  find(bytes: Uint8Array, start: number, end: number): string | undefined {
    const expected = this.successors[this.slot]!;
    if (!this.holds(expected, bytes, start, end)) return this.lookUp(bytes, start, end);
    this.slot = expected;
    return this.texts[expected];
  }

  private lookUp(bytes: Uint8Array, start: number, end: number): string | undefined {
    if (end - start > MAX_BYTES) return undefined;
    let hash = end - start;
    for (let i = start; i < end; i++) {
      const byte = bytes[i]!;
      if (byte > 0x7f) return undefined;
      hash = (Math.imul(hash, 31) + byte) | 0;
    }
    const slot = (hash ^ (hash >>> 9)) & (SLOTS - 1);
    if (!this.holds(slot, bytes, start, end)) {
      const { spellings } = this;
      let at = slot * (1 + MAX_BYTES);
      spellings[at] = end - start;
      for (let i = start; i < end; i++) spellings[++at] = bytes[i]!;
      this.texts[slot] = readAscii(bytes, start, end)!;
    }
    this.slot = this.successors[this.slot] = slot;
    return this.texts[slot];
  }

  private holds(slot: number, bytes: Uint8Array, start: number, end: number): boolean {
    const { spellings } = this;
    let at = slot * (1 + MAX_BYTES);
    if (spellings[at] !== end - start) return false;
    for (let i = start; i < end; i++) if (spellings[++at] !== bytes[i]) return false;
    return true;
  }
}

/** One list of each length. */
const CHARACTER_CODES = Array.from({ length: MAX_BYTES + 1 }, (_, length) => Array.from({ length }, () => 0));

/** For a short text, this is faster than a native call. Undefined if the bytes are not ASCII, or too many. */
export function readAscii(bytes: Uint8Array, start: number, end: number): string | undefined {
  if (end - start > MAX_BYTES) return undefined;
  const codes = CHARACTER_CODES[end - start]!;
  for (let i = start; i < end; i++) if ((codes[i - start] = bytes[i]!) > 0x7f) return undefined;
  // One string; adding up characters would make as many.
  return String.fromCharCode.apply(undefined, codes);
}

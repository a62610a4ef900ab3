import { isWrittenAs } from '../../engine/index.js';

/** Cache size, a power of two. Applications use few distinct patterns and property names. */
const SLOTS = 512;

/** Longer names are rare, and comparing them costs more than it saves. */
const MAX_BYTES = 31;

/** A direct-mapped cache from bytes to strings, so that a name that comes with every event is allocated once. */
export class RecurringTexts {
  private readonly texts: string[] = Array.from({ length: SLOTS }, () => '');

  /** The text of these bytes; undefined when they are not ASCII, or too many. */
  find(bytes: Uint8Array, start: number, end: number): string | undefined {
    if (end - start > MAX_BYTES) return undefined;
    let hash = end - start;
    for (let i = start; i < end; i++) {
      const byte = bytes[i]!;
      if (byte > 0x7f) return undefined;
      hash = (Math.imul(hash, 31) + byte) | 0;
    }
    const slot = (hash ^ (hash >>> 9)) & (SLOTS - 1);
    const known = this.texts[slot]!;
    if (isWrittenAs(known, bytes, start, end)) return known;
    const text = Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1');
    this.texts[slot] = text;
    return text;
  }
}

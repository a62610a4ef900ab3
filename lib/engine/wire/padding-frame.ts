import { Frame } from './frame.js';

const HEADER_BYTES = 5;
const EMPTY_ARRAY = 0x90;

/** Fills a range with frames that every release skips: `[0, zeros]`, or empty arrays where that does not fit. */
export function writePadding(bytes: Uint8Array, start: number, end: number): void {
  const zeros = end - start - HEADER_BYTES;
  bytes.fill(zeros < 0 ? EMPTY_ARRAY : 0, start, end);
  if (zeros < 0) return;
  bytes[start] = 0x92;
  bytes[start + 1] = Frame.padding;
  bytes[start + 2] = 0xc5;
  bytes[start + 3] = zeros >>> 8;
  bytes[start + 4] = zeros & 0xff;
}

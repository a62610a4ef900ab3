/** Encodes bytes as lower-case hex. Built in one call, because V8 compares concatenated strings more slowly. */
export function toHex(bytes: Uint8Array): string {
  const codes: number[] = [];
  for (const byte of bytes) codes.push(DIGITS.charCodeAt(byte >> 4), DIGITS.charCodeAt(byte & 0xf));
  return String.fromCharCode(...codes);
}

const DIGITS = '0123456789abcdef';

// A string cut in the middle of an emoji holds a lone surrogate, which UTF-8 replaces with U+FFFD: a cache key would no
// longer match. Such a surrogate travels as the three bytes of its code point (WTF-8), as many as U+FFFD takes.

const LONE_SURROGATE = /\p{Surrogate}/gu;

/** Overwrites the replacement characters in the UTF-8 of `text`, which begins at `start`. */
export function writeLoneSurrogates(text: string, bytes: Uint8Array, start: number): void {
  if ((text as string & { isWellFormed(): boolean }).isWellFormed()) return;
  let at = start;
  let from = 0;
  for (const { index } of text.matchAll(LONE_SURROGATE)) {
    at += Buffer.byteLength(text.slice(from, index));
    const code = text.charCodeAt(index);
    bytes[at++] = 0xed;
    bytes[at++] = 0x80 | ((code >> 6) & 0x3f);
    bytes[at++] = 0x80 | (code & 0x3f);
    from = index + 1;
  }
}

/** Decodes UTF-8 that may contain lone surrogates. */
export function decodeText(bytes: Buffer, start: number, end: number): string {
  const text = bytes.toString(undefined, start, end);
  if (!text.includes('\ufffd')) return text;
  const parts: string[] = [];
  let from = start;
  for (let at = start; at + 2 < end; at++) {
    if (bytes[at] !== 0xed || (bytes[at + 1]! & 0xe0) !== 0xa0 || (bytes[at + 2]! & 0xc0) !== 0x80) continue;
    const code = 0xd000 | ((bytes[at + 1]! & 0x3f) << 6) | (bytes[at + 2]! & 0x3f);
    parts.push(bytes.toString('utf8', from, at), String.fromCharCode(code));
    from = at + 3;
  }
  return parts.join('') + bytes.toString('utf8', from, end);
}

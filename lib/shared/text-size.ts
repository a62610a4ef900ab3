/** Room for a list of ten thousand peers, in characters. Longer text is refused without being parsed or quoted. */
export const MAX_PARSED_LENGTH = 262_144;

/** Whether text has at most this many bytes of UTF-8. Does not read text that has more characters than that. */
export function fitsBytes(text: string, maxBytes: number): boolean {
  return text.length <= maxBytes && Buffer.byteLength(text) <= maxBytes;
}

/** Whether a bigint has at most this many digits. Printing a huge one takes seconds. */
export function fitsDigits(value: bigint, maxDigits: number): boolean {
  const limit = 10n ** BigInt(maxDigits);
  return value < limit && value > -limit;
}

/** What a reader takes for one character: a flag, or a code point with its accents, skin tones and joined emoji. */
const CHARACTER = /\p{RI}{2}|.(?:[\p{M}\p{Emoji_Modifier}\u{E0020}-\u{E007F}]|\u200D\p{Extended_Pictographic}?)*/gsu;

/** Enough UTF-16 code units to see whether the last character goes on. */
const LOOKAHEAD = 4;

/** The whole characters at a text's start that fit. Avoids `Intl.Segmenter`, which crashes builds without its data. */
export function cutText(text: string, maxSize: number, sizeOf = (part: string): number => part.length): string {
  if (text.length <= maxSize && sizeOf(text) <= maxSize) return text;
  let size = 0;
  for (const { 0: character, index } of text.slice(0, maxSize + LOOKAHEAD).matchAll(CHARACTER)) {
    size += sizeOf(character);
    if (size > maxSize) return text.slice(0, index);
  }
  return text;
}

/** Characters of a logged error's message, and again of its stack frames. */
const MAX_LOGGED_LENGTH = 2_000;

/** Shortens an error's message, which may quote a whole payload. */
export function cutForLog(text: string): string {
  if (text.length <= 2 * MAX_LOGGED_LENGTH) return text;
  const start = cutText(text, MAX_LOGGED_LENGTH);
  return `${start}... (${text.length - start.length} more characters)`;
}

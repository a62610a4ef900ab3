/** Control characters, line separators and the characters that reorder text. */
const UNSAFE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Makes text safe for one line of a log or terminal. Uses JSON's escapes, so that a line of JSON keeps its value. */
export function escapeControls(text: string): string {
  return text.replace(UNSAFE, character =>
    character === '\n' ? '\\n' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

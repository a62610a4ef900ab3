/** From this length on, V8 keeps a substring as a view, which holds its whole source in memory. */
const MIN_VIEW_LENGTH = 13;

/** V8 hashes a longer string by its length alone, so those would collide in its table of names. */
const MAX_HASHED_LENGTH = 16_383;

/** Returns an equal string that keeps no other alive. A short one is freed in place, and so also in a frozen object. */
export function detach(text: string): string {
  if (isLong(text)) return ` ${text}`.slice(1);
  // The name of a property gets memory of its own, to which the view then points.
  if (text.length >= MIN_VIEW_LENGTH) Object.create(null)[text] = true;
  return text;
}

/** Whether only the result of `detach()` is free of its source. */
export function isLong(text: string): boolean {
  return text.length > MAX_HASHED_LENGTH;
}

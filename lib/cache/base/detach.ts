/** From this length on, V8 keeps a substring as a view, which holds its whole source in memory. */
const MIN_VIEW_LENGTH = 13;

/** The longest string that is freed in place. V8 hashes longer ones by their length alone, so they would collide as names. */
export const MAX_IN_PLACE = 16_383;

/** Returns an equal string that keeps no other alive. A short one is freed in place, which also works in a frozen object. */
export function detach(text: string): string {
  if (text.length > MAX_IN_PLACE) return ` ${text}`.slice(1);
  // The name of a property gets memory of its own, to which the view then points.
  if (text.length >= MIN_VIEW_LENGTH) Object.create(null)[text] = true;
  return text;
}

/** From this length on, V8 keeps a substring as a view, which holds its whole source in memory. */
export const MIN_VIEW_LENGTH = 13;

/** The longest string that is freed in place. V8 hashes longer ones by their length alone, so they would collide as names. */
const MAX_IN_PLACE = 16_383;

/** Returns an equal string that keeps no other alive. */
export function detach(text: string): string {
  return text.length < MIN_VIEW_LENGTH ? text : [text[0], text.slice(1)].join('');
}

/** For a string that cannot be replaced, as in a frozen object. It takes several times as long as `detach()`. */
export function detachInPlace(text: string): string {
  // The name of a property gets memory of its own, to which the view then points.
  if (text.length >= MIN_VIEW_LENGTH && text.length <= MAX_IN_PLACE) Object.create(null)[text] = true;
  return text;
}

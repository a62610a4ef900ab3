/** New text, or the start and end of a part of the base. */
export type Edit = string | [start: number, end: number];

/** A shorter piece is cheaper to repeat than to refer to. */
const MIN_COPIED = 8;

/** Describes a catalog's JSON by another, in linear time. Both are lists, so they are compared from comma to comma. */
export function findEdits(base: string, text: string): Edit[] {
  if (base === text) return [[0, base.length]];
  const starts = new Map<string, number>();
  for (const { 0: piece, index } of base.matchAll(/[^,]*,?/g)) if (piece.length >= MIN_COPIED) starts.set(piece, index);
  const edits: Edit[] = [];
  for (const [piece] of text.matchAll(/[^,]*,?/g)) {
    const last = edits.at(-1);
    const start = starts.get(piece);
    if (Array.isArray(last) && base.startsWith(piece, last[1])) last[1] += piece.length;
    else if (start !== undefined) edits.push([start, start + piece.length]);
    else if (typeof last === 'string') edits[edits.length - 1] += piece;
    else edits.push(piece);
  }
  return edits;
}

/** Undefined if the edits are malformed, or the result is too long. */
export function applyEdits(base: string, edits: unknown, maxLength: number): string | undefined {
  if (!Array.isArray(edits)) return undefined;
  let text = '';
  for (const edit of edits as unknown[]) {
    if (typeof edit === 'string') text += edit;
    else if (Array.isArray(edit) && edit.every(Number.isInteger)) text += base.slice(edit[0], edit[1]);
    else return undefined;
    if (text.length > maxLength) return undefined;
  }
  return text;
}

import type { Member } from '../base/member.js';

/** Whether a member comes before another in rendezvous order. */
export function isBetter(a: Member, b: Member): boolean {
  return a.score > b.score || (a.score === b.score && a.id < b.id);
}

/** The `count` candidates that pass and come first in an order, rendezvous order unless another is given. */
export function best(
  count: number,
  candidates: readonly Member[],
  passes: (member: Member) => boolean,
  isBefore: (a: Member, b: Member) => boolean = isBetter,
): Member[] {
  const chosen: Member[] = [];
  if (count <= 0) return chosen;
  for (const member of candidates) {
    const worst = chosen[chosen.length - 1];
    if (chosen.length === count && !isBefore(member, worst!)) continue;
    if (!passes(member)) continue;
    if (chosen.length === count) chosen.pop();
    let position = chosen.length;
    while (position > 0 && isBefore(member, chosen[position - 1]!)) position--;
    chosen.splice(position, 0, member);
  }
  return chosen;
}

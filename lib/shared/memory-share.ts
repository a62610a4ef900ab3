/** Beyond a limit, this part of it is kept for those that hold no more than `SMALL_SHARE` of it. */
const RESERVE_SHARE = 1 / 4;
const SMALL_SHARE = 1 / 16;

/**
 * The rule for memory that several names, lanes or listeners share: a flood of one does not get the others refused.
 * Returns whether one that has `held` bytes of the `total` may add `bytes`. If the total is 0, there is room for anything.
 */
export function hasRoom(limit: number, total: number, held: number, bytes: number): boolean {
  if (total === 0 || total + bytes <= limit) return true;
  return held + bytes <= SMALL_SHARE * limit && total + bytes <= (1 + RESERVE_SHARE) * limit;
}

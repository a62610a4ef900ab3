import type { Member } from '../base/member.js';
import type { NodeId } from '../base/node-id.js';
import { best, isBetter } from './candidate.js';

/**
 * Fraction of the strategy slots for near members. Higher values need more hops across the cluster and leave few links
 * between regions; lower ones make the last hops long.
 */
const NEAR_RATIO = 0.5;

/** A replacement must be nearer by both this fraction and this many ms, so that jitter does not change feeds. */
const NEARER_RATIO = 0.1;
const NEARER_MS = 0.5;

/**
 * The local zone is presumed near until there are `ZONE_SAMPLES` measurements both inside and outside it. After that,
 * its median round trip must be at most this fraction of the others', because a zone may span the world.
 */
const ZONE_SAMPLES = 3;
const NEAR_ZONE_RATIO = 0.5;

/** Number of near slots. A single slot is near; of several, at least one is far. */
export function nearSlots(slots: number): number {
  return slots <= 1 ? slots : Math.min(Math.max(Math.round(slots * NEAR_RATIO), 1), slots - 1);
}

/**
 * Returns the near feeds, nearest first, then far feeds from the remaining members in rendezvous order. Unmeasured
 * members of the local zone are presumed near if `isZoneNear` holds.
 * @param held the current near feeds, which stay unless another member is clearly nearer.
 */
export function chooseNearest(
  zone: string,
  slots: number,
  candidates: readonly Member[],
  ring: Member,
  held: ReadonlySet<NodeId>,
): Member[] {
  const presumed = isZoneNear(zone, candidates) ? 0 : Infinity;
  const distance = (member: Member) => member.roundTripMs ?? (member.zone === zone ? presumed : Infinity);
  const isNearer = (a: Member, b: Member) => {
    const [toA, toB] = [distance(a), distance(b)];
    return toA < toB || (toA === toB && isBetter(a, b));
  };
  const isFree = (member: Member) => member !== ring;
  const count = nearSlots(slots);
  const near = best(count, candidates, member => isFree(member) && held.has(member.id), isNearer);
  near.push(...best(count - near.length, candidates, member => isFree(member) && !near.includes(member), isNearer));
  const isMeasured = (member: Member) => isFree(member) && member.roundTripMs !== undefined;
  for (const challenger of best(count, candidates, isMeasured, isNearer)) {
    if (near.includes(challenger)) continue;
    const farthest = near.reduce((a, b) => (isNearer(a, b) ? b : a));
    if (isClearlyNearer(challenger.roundTripMs, distance(farthest))) near[near.indexOf(farthest)] = challenger;
  }
  near.sort((a, b) => (isNearer(a, b) ? -1 : 1));
  return [...near, ...best(slots - near.length, candidates, member => isFree(member) && !near.includes(member))];
}

/** Whether a round trip is shorter by both margins. False if it is unmeasured. */
export function isClearlyNearer(roundTripMs: number | undefined, thanMs: number): boolean {
  if (roundTripMs === undefined) return false;
  return roundTripMs < thanMs - NEARER_MS && roundTripMs < thanMs * (1 - NEARER_RATIO);
}

/** Whether members of the local zone may be presumed near. False if there is no other zone. */
export function isZoneNear(zone: string, candidates: readonly Member[]): boolean {
  if (candidates.every(member => member.zone === zone)) return false;
  const own = candidates.filter(member => member.zone === zone).flatMap(member => member.roundTripMs ?? []);
  const others = candidates.filter(member => member.zone !== zone).flatMap(member => member.roundTripMs ?? []);
  if (own.length < ZONE_SAMPLES || others.length < ZONE_SAMPLES) return true;
  return median(own) <= NEAR_ZONE_RATIO * median(others);
}

function median(values: number[]): number {
  return values.sort((a, b) => a - b)[values.length >> 1]!;
}

import type { NodeId } from '../base/node-id.js';
import type { Strategy } from '../context/engine-options.js';
import { best, type Candidate } from './candidate.js';
import { chooseNearest } from './nearest.js';
import { rendezvousUnit } from './rendezvous.js';

export interface Selection {
  readonly self: NodeId;
  readonly zone: string;
  readonly strategy: Strategy;
  /** How many feeds to choose, the ring predecessor included. */
  readonly count: number;
  /** Feeds that `nearest` chose before as near ones. Default: none. */
  readonly near?: ReadonlySet<NodeId>;
}

/**
 * How often a slot of `prefer-local` or `prefer-remote` goes to the preferred side. The documented meaning: twice as
 * likely, whatever the sizes of the zones.
 */
export const PREFERRED_RATIO = 2 / 3;

/**
 * Chooses the feeds among the candidates, which are in order of id and may all be used. The first is the predecessor on
 * the ring of ids: it keeps the graph connected and gives every node at least one subscriber. The others are the
 * strategy's. The same knowledge gives the same choice.
 *
 * @param forSlots candidates for the strategy's slots, if not all of them may be used for these.
 */
export function selectFeeds<T extends Candidate>(
  selection: Selection,
  candidates: readonly T[],
  forSlots: readonly T[] = candidates,
): T[] {
  const ring = ringPredecessor(selection.self, candidates);
  if (ring === undefined) return [];
  const slots = Math.min(selection.count, candidates.length) - 1;
  const others = slots > 0 ? CHOOSERS[selection.strategy](selection, slots, forSlots, ring) : [];
  return [ring, ...others];
}

/** The candidate with the greatest id below `self`; the greatest of all when there is none. */
export function ringPredecessor<T extends Candidate>(self: NodeId, candidates: readonly T[]): T | undefined {
  return candidates.at(placeOnRing(self, candidates) - 1);
}

/** The candidate with the least id above `self`, whose predecessor we are; the least of all when there is none. */
export function ringSuccessor<T extends Candidate>(self: NodeId, candidates: readonly T[]): T | undefined {
  return candidates[placeOnRing(self, candidates)] ?? candidates[0];
}

/** How many candidates have a lesser id. */
function placeOnRing(self: NodeId, candidates: readonly Candidate[]): number {
  let low = 0;
  let high = candidates.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (candidates[middle]!.id < self) low = middle + 1;
    else high = middle;
  }
  return low;
}

type Chooser = <T extends Candidate>(selection: Selection, slots: number, candidates: readonly T[], ring: T) => T[];

const CHOOSERS: Record<Strategy, Chooser> = {
  uniform: (_selection, slots, candidates, ring) => best(slots, candidates, member => member !== ring),
  'hub-and-spoke': chooseLocal,
  'prefer-local': (selection, slots, candidates, ring) =>
    choosePreferred(selection, slots, candidates, ring, PREFERRED_RATIO),
  'prefer-remote': (selection, slots, candidates, ring) =>
    choosePreferred(selection, slots, candidates, ring, 1 - PREFERRED_RATIO),
  nearest: ({ zone, near = NONE }, slots, candidates, ring) => chooseNearest(zone, slots, candidates, ring, near),
};

const NONE: ReadonlySet<NodeId> = new Set();

/** Feeds of the own zone, and others only if it has too few. Bridges replace some of them on the hubs. */
function chooseLocal<T extends Candidate>({ zone }: Selection, slots: number, candidates: readonly T[], ring: T): T[] {
  const local = best(slots, candidates, member => member !== ring && member.zone === zone);
  return [...local, ...best(slots - local.length, candidates, member => member !== ring && member.zone !== zone)];
}

/** Each slot picks local or remote by a fixed draw, and falls back to the other side if none is left. */
function choosePreferred<T extends Candidate>(
  selection: Selection,
  slots: number,
  candidates: readonly T[],
  ring: T,
  localShare: number,
): T[] {
  const local = best(slots, candidates, member => member !== ring && member.zone === selection.zone);
  const remote = best(slots, candidates, member => member !== ring && member.zone !== selection.zone);
  const chosen: T[] = [];
  for (let slot = 1; slot <= slots; slot++) {
    const [first, second] =
      rendezvousUnit(selection.self, `slot ${slot}`) < localShare ? [local, remote] : [remote, local];
    const member = first.shift() ?? second.shift();
    if (member !== undefined) chosen.push(member);
  }
  return chosen;
}

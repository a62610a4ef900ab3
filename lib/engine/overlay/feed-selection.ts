import type { Member } from '../base/member.js';
import { type NodeId, positionAfter } from '../base/node-id.js';
import type { Strategy } from '../context/engine-options.js';
import { best } from './candidate.js';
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

/** The preferred side of `prefer-local` and `prefer-remote` is twice as likely, whatever the sizes of the zones. */
export const PREFERRED_RATIO = 2 / 3;

/** `hub-and-spoke` takes remote feeds only if the own zone has too few. Bridges replace some feeds on the hubs. */
const LOCAL_SHARES = { 'hub-and-spoke': 1, 'prefer-local': PREFERRED_RATIO, 'prefer-remote': 1 - PREFERRED_RATIO };

/**
 * Chooses the ring predecessor, and then the strategy's feeds. The same knowledge gives the same choice. The candidates
 * are in order of id, and may all be used. See "Overlay" in docs/internals/protocol/links.md.
 * @param forSlots candidates for the strategy's slots, if not all of them may be used for these.
 */
export function selectFeeds(
  selection: Selection,
  candidates: readonly Member[],
  forSlots: readonly Member[] = candidates,
): Member[] {
  const ring = ringPredecessor(selection.self, candidates);
  if (ring === undefined) return [];
  const slots = Math.min(selection.count, candidates.length) - 1;
  if (slots <= 0) return [ring];
  const { strategy, zone, near = new Set() } = selection;
  if (strategy === 'uniform') return [ring, ...best(slots, forSlots, member => member !== ring)];
  if (strategy === 'nearest') return [ring, ...chooseNearest(zone, slots, forSlots, ring, near)];
  return [ring, ...choosePreferred(selection, slots, forSlots, ring, LOCAL_SHARES[strategy])];
}

/** The candidate with the greatest id below `self`; the greatest of all when there is none. */
export function ringPredecessor(self: NodeId, candidates: readonly Member[]): Member | undefined {
  return candidates.at(positionAfter(self, candidates) - 1);
}

/** Each slot picks local or remote by a fixed draw, and falls back to the other side if none is left. */
function choosePreferred(
  selection: Selection,
  slots: number,
  candidates: readonly Member[],
  ring: Member,
  localShare: number,
): Member[] {
  const local = best(slots, candidates, member => member !== ring && member.zone === selection.zone);
  const remote = best(slots, candidates, member => member !== ring && member.zone !== selection.zone);
  const chosen: Member[] = [];
  for (let slot = 1; slot <= slots; slot++) {
    const [first, second] =
      rendezvousUnit(selection.self, `slot ${slot}`) < localShare ? [local, remote] : [remote, local];
    const member = first.shift() ?? second.shift();
    if (member !== undefined) chosen.push(member);
  }
  return chosen;
}

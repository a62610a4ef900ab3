import { mix } from '../../../engine/index.js';

/**
 * Rendezvous hashing: the member with the highest score gets the key. A new member therefore takes keys only for itself.
 * All nodes must compute the same scores, so these functions are part of the protocol.
 */
export function findAffine<Member extends { readonly seed: number }>(
  members: readonly Member[],
  key: string,
): Member | undefined {
  const hash = hashOf(key);
  let best: Member | undefined;
  let bestScore = -1;
  for (const member of members) {
    const score = mix(hash ^ member.seed);
    if (score <= bestScore) continue;
    best = member;
    bestScore = score;
  }
  return best;
}

/** FNV-1a over UTF-16 code units, mixed. */
export function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return mix(hash);
}

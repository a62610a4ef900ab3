import type { Peer } from '../peers/peer.js';

/** How often `nearest` reviews its far feeds, ms, with 25% jitter. Long enough for the last change to take effect. */
export const REVIEW_MS = 300_000;

/** Min segments on which a feed is compared, so that a few slow origins do not decide. */
export const REVIEW_SAMPLES = 100;

/**
 * A feed is replaced when it lags the second slowest by both this factor and this many ms. The margins protect
 * long-distance links, which are late for local origins but fastest for remote ones.
 */
const LATE_FACTOR = 2;
export const LATE_MS = 50;

/** How long a replaced feed is not chosen, ms. Spans many reviews, to avoid flapping. */
export const REPLACED_MS = 3_600_000;

/** The replaceable feed that is clearly the least useful of all (Perigee, arXiv 2006.14186), if any. */
export function leastUseful(replaceable: readonly Peer[], feeds: readonly Peer[]): Peer | undefined {
  const judged = feeds.filter(feed => feed.timeliness.samples >= REVIEW_SAMPLES);
  if (judged.length < 3) return undefined;
  const [worst, next] = judged.sort((a, b) => b.timeliness.behindMs - a.timeliness.behindMs);
  if (!replaceable.includes(worst!)) return undefined;
  const nextMs = next!.timeliness.behindMs;
  return worst!.timeliness.behindMs >= Math.max(nextMs * LATE_FACTOR, nextMs + LATE_MS) ? worst : undefined;
}

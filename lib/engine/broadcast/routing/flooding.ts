import type { Peer } from '../../peers/peer.js';
import type { OriginStream } from '../stream/origin-stream.js';

/**
 * With at most this many feeds, a node also gets copies from its subscribers, which avoids long detours. With more
 * feeds that would double the copies for little gain.
 */
export const FEW_SUBSCRIPTIONS = 3;

/**
 * Loss ratio above which a link also floods both ways. A lower one reacts to single losses; a higher one costs NACKs.
 */
export const LOSSY_RATIO = 0.05;

/** Whether quiet streams flood this link in both directions, because feeds alone are not redundant enough. */
export function needsRedundancy(peer: Peer, subscriptions: number): boolean {
  return subscriptions <= FEW_SUBSCRIPTIONS || peer.current.lostShare > LOSSY_RATIO;
}

/**
 * Whether a first copy from this peer implies that all feeds failed, as it would not normally send one. The neighbours'
 * feeds may have failed too.
 */
function haveFeedsFailed(from: Peer, subscriptions: number): boolean {
  return !from.roles.isFeed && !needsRedundancy(from, subscriptions);
}

/**
 * Whether a peer without a forwarding mode gets a small segment. Quiet remote streams normally go to subscribers only.
 * The first hop dominates latency, so a stream goes to all links from its origin and from where it enters a zone. So
 * do busy streams, so that nodes can compare their links.
 */
export function isFlooded(stream: OriginStream, peer: Peer, from: Peer | undefined, subscriptions: number): boolean {
  const { hasModes, arrivalTimes } = stream.routing;
  if (peer.roles.isSubscriber || from === undefined || from.isBorder || hasModes || arrivalTimes !== undefined)
    return true;
  return needsRedundancy(peer, subscriptions) || (from.id !== stream.id && haveFeedsFailed(from, subscriptions));
}

import type { EngineContext } from '../../context/engine-context.js';
import type { Peer } from '../../peers/peer.js';
import type { OriginStream } from '../stream/origin-stream.js';

/** With so few feeds, subscribers send copies too, which avoids long detours. With more, that would gain little. */
export const FEW_SUBSCRIPTIONS = 3;

/** Whether quiet streams flood links both ways. Loss is no reason: the further copies would keep a full link full. */
export function needsRedundancy(subscriptions: number): boolean {
  return subscriptions <= FEW_SUBSCRIPTIONS;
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
  return needsRedundancy(subscriptions);
}

/**
 * Whether a peer that is not flooded gets a frame of that size all the same, and if so pays for it. A first copy from
 * a subscriber means that all feeds have failed, and the neighbours' feeds may have failed too.
 */
export function payAfterFeedsFailed(
  { gossipBudget }: EngineContext,
  stream: OriginStream,
  from: Peer | undefined,
  bytes: number,
  now: number,
): boolean {
  const haveFeedsFailed = from !== undefined && from.id !== stream.id && !from.roles.isFeed;
  return haveFeedsFailed && gossipBudget.pay(bytes, 1, 'urgent', now);
}

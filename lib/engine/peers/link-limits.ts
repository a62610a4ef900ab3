import type { NodeId } from '../base/node-id.js';
import type { Peer } from './peer.js';

/**
 * Max links (feeds plus subscribers) per wanted feed, which bounds forwarding load. A lower value causes refusals; a
 * higher one overloads popular nodes.
 */
export const LINKS_PER_FEED = 4;

/** Extra feeds allowed during a handover. They prevent gaps, but each costs a subscriber slot. */
const SPARE_FEEDS = 2;

/**
 * Subscriber slots reserved for ring successors: one, plus one for membership changes. Without them a popular node
 * could refuse the link that guarantees its connectivity.
 */
export const RING_PLACES = 2;

/** Max observers that subscribe to one node. They do not count toward the other limits. */
const MAX_OBSERVERS = 8;

/** Max feeds, including those being replaced. */
export function feedLimit(subscriptions: number): number {
  return subscriptions + Math.min(SPARE_FEEDS, subscriptions);
}

/** Max subscribers: the links not reserved for feeds. */
export function subscriberLimit(subscriptions: number): number {
  return LINKS_PER_FEED * subscriptions - feedLimit(subscriptions);
}

/** Whether a peer may subscribe, and which subscriber it evicts. */
export type Admission = { readonly isAdmitted: boolean; readonly instead?: Peer };

/**
 * Decides on a subscription request. See "Subscriptions" in docs/internals/protocol/links.md.
 * @param links all links, with or without the peer.
 */
export function admit(
  self: NodeId,
  subscriptions: number,
  links: readonly Peer[],
  peer: Peer,
  isRingClaim: boolean,
): Admission {
  if (peer.isObserver)
    return { isAdmitted: links.filter(link => link.isObserver && link !== peer).length < MAX_OBSERVERS };
  const others = links.filter(link => link.roles.isSubscriber && !link.isObserver && link !== peer);
  const onRing = others.filter(link => link.roles.isRingSubscriber);
  const limit = subscriberLimit(subscriptions);
  const hasRoom = others.length < limit;
  if (!isRingClaim) return { isAdmitted: hasRoom && others.length - onRing.length < limit - RING_PLACES };
  if (hasRoom) return { isAdmitted: true };
  const farthest = onRing.reduce((a, b) => (isFartherBehind(self, b.id, a.id) ? b : a), peer);
  return farthest === peer ? { isAdmitted: false } : { isAdmitted: true, instead: farthest };
}

/** Whether `a` comes after `b` when one goes up the ring from `self`. */
function isFartherBehind(self: NodeId, a: NodeId, b: NodeId): boolean {
  return a > self === b > self ? a > b : b > self;
}

import type { Member } from '../base/member.js';
import { nextOnRing, type NodeId, positionAfter } from '../base/node-id.js';
import { type EngineOptions, usesBridges } from '../context/engine-options.js';
import type { ZoneLayout } from '../peers/peer-table.js';
import { ORIGIN_CLASSES } from '../wire/frame.js';

/** Max bridges between two zones. Each carries a share of the origins, and stands by for the others. */
const MAX_BRIDGES = 3;

/** The subscribers of a node that bridges may take up, per strategy slot. */
const SUBSCRIBERS_PER_SLOT = 2;

const ALL_CLASSES = 2 ** ORIGIN_CLASSES - 1;

/** The feeds that a node needs because the cluster has several zones. */
export interface ZoneFeeds extends ZoneLayout {
  /** The predecessor within the zone, which keeps the zone connected, and the far ends of this node's bridges. */
  readonly required: readonly Member[];
  /** The origin classes of each bridge as bits, by its far end. Empty for strategies that do not route by bridges. */
  readonly bridges: ReadonlyMap<NodeId, number>;
}

export const NO_ZONE_FEEDS: ZoneFeeds = {
  hasOtherZones: false,
  isAloneInZone: false,
  isBridged: false,
  required: [],
  bridges: new Map(),
};

type Chooser = Pick<EngineOptions, 'id' | 'zone' | 'strategy' | 'subscriptions'>;

/**
 * Derives this node's bridges from the member list. See "Zone feeds" in docs/internals/protocol/zones.md.
 * @param rings each zone's other live members in order of id, without observers.
 */
export function chooseZoneFeeds(
  self: Chooser,
  rings: ReadonlyMap<string, { readonly items: readonly Member[] }>,
  isAvailable: (member: Member) => boolean,
): ZoneFeeds {
  const neighbours = rings.get(self.zone)?.items ?? [];
  const hubs = neighbours.length + 1;
  const zones = [...new Set([self.zone, ...rings.keys()])]
    .map(name => ({ name, size: name === self.zone ? hubs : rings.get(name)!.items.length }))
    .sort((a, b) => a.size - b.size || (a.name < b.name ? -1 : 1));
  if (zones.length === 1) return NO_ZONE_FEEDS;
  const capacities = zones.map(({ size }) => capacityOf(size, zones.length, self.subscriptions));
  const isBridged = capacities.every((capacity, i) => (i === 0 ? capacity.asFeed : capacity.asSubscriber) > 0);
  const predecessor = nextOnRing(self.id, neighbours, -1, isAvailable);
  const required = predecessor === undefined ? [] : [predecessor];
  const bridges = new Map<NodeId, number>();
  const rank = zones.findIndex(({ name }) => name === self.zone);
  const ownTurn = positionAfter(self.id, neighbours);
  let turn = 0;
  for (const [other, { name, size }] of zones.slice(0, isBridged ? rank : 0).entries()) {
    const ends = rings.get(name)!.items;
    const count = Math.min(MAX_BRIDGES, hubs, capacities[rank]!.asSubscriber, capacities[other]!.asFeed);
    for (let index = 0; index < count; index++) {
      // Other strategies need only one link for the events that are restricted to the other zone.
      if (turn++ % hubs !== ownTurn || (index > 0 && !usesBridges(self.strategy))) continue;
      const first = ends[((rank - other - 1) * count + index) % size]!;
      const end = isAvailable(first) ? first : nextOnRing(first.id, ends, 1, isAvailable);
      if (end === undefined) continue;
      required.push(end);
      if (self.strategy === 'hub-and-spoke') bridges.set(end.id, classesOf(index, count));
      else if (self.strategy === 'prefer-local') bridges.set(end.id, ALL_CLASSES);
    }
  }
  return { hasOtherZones: true, isAloneInZone: hubs === 1, isBridged, required, bridges };
}

/** Replaces some of the strategy's feeds by the required ones: the last of the same side, local or remote, if possible. */
export function withRequired(chosen: readonly Member[], required: readonly Member[], zone: string): Member[] {
  const feeds = [...chosen];
  const isFree = (feed: Member, slot: number) => slot > 0 && !required.includes(feed);
  for (const member of required) {
    if (feeds.includes(member)) continue;
    const isLocal = member.zone === zone;
    const alike = feeds.findLastIndex((feed, slot) => isFree(feed, slot) && (feed.zone === zone) === isLocal);
    const slot = alike >= 0 ? alike : feeds.findLastIndex(isFree);
    if (slot >= 0) feeds[slot] = member;
  }
  return feeds;
}

/** How many bridges a zone of this size can keep with each other zone, at either end. */
function capacityOf(size: number, zones: number, subscriptions: number): { asFeed: number; asSubscriber: number } {
  const slots = subscriptions - 1;
  return {
    asFeed: Math.floor((size * SUBSCRIBERS_PER_SLOT * slots) / (zones - 1)),
    asSubscriber: Math.floor((size * (size > 1 ? slots - 1 : slots)) / (zones - 1)),
  };
}

function classesOf(index: number, count: number): number {
  let classes = 0;
  for (let each = index; each < ORIGIN_CLASSES; each += count) classes |= 1 << each;
  return classes;
}

import type { NodeId } from '../base/node-id.js';
import type { Peer } from '../peers/peer.js';
import { RelayFlag, type UnicastData } from '../wire/unicast-frames.js';
import { isSlower } from './path-delay.js';
import type { Relays } from './relays.js';
import type { SpeculationBudget, Urgency } from '../context/speculation-budget.js';

/** Up to this round trip, a handshake or a retransmission is about as quick as a relay, ms. */
export const NEAR_MS = 1.5;

/** Above this round trip, a path is worth copies that only save time, ms. */
export const FAR_MS = 10;

/** The search for a quicker path is repeated at this interval, ms. */
const SHORTCUT_INTERVAL_MS = 600_000;

/** The time between a search in which links dial the member, and the next one, which can use their sessions, ms. */
export const DIAL_MS = 1_000;

/** A search for a member that does not answer takes this many links. */
const FEW_LINKS = 2;

/** A relayed copy is sent twice, and so paid for twice. */
const RELAY_HOPS = 2;

/**
 * Why a frame is also sent through other members:
 *
 * - `cold`: the direct path needs a handshake, or a NAT may have closed it.
 * - `loss`: the path has just lost a frame at random.
 * - `overdue`: a prompt ack is overdue for the `count`th time. The first copy may be free.
 * - `silence`: nothing has been acknowledged for `ms`. The first copy may be free.
 * - `shortcut`: the round trip of `ms` is long, and another path may be quicker.
 */
export type Occasion =
  | { readonly name: 'cold' | 'loss' }
  | { readonly name: 'overdue'; readonly count: number; readonly hasFreeCopy: boolean }
  | { readonly name: 'silence'; readonly ms: number; readonly hasFreeCopy: boolean }
  | { readonly name: 'shortcut'; readonly ms: number };

/** Sends copies of a frame for one member through this node's links. Times are monotonic ms. */
export class RelaySearch {
  /** The link that last carried the stream, or else the first that brought an ack. It is tried first. */
  lastRelay: NodeId | undefined;
  private silenceAt = -Infinity;
  private shortcutAt = -Infinity;
  /** The round trip at the last search for a shortcut, or a lower one since. */
  private shortcutMs = 0;
  private shortcutStep: 'dial' | 'compete' = 'dial';

  constructor(
    private readonly id: NodeId,
    private readonly relays: Relays,
    private readonly budget: SpeculationBudget,
  ) {}

  /** Searches back off as a silence grows, to one in each `DIAL_MS`. */
  isSilenceDue(silentMs: number, now: number): boolean {
    return now - this.silenceAt >= Math.min(DIAL_MS, silentMs / 2);
  }

  /** A round trip that is new or has grown gets two searches: first the links dial the member, and then they compete. */
  isShortcutDue(roundTripMs: number, now: number): boolean {
    this.shortcutMs = Math.min(this.shortcutMs, roundTripMs);
    if (roundTripMs <= FAR_MS || now - this.shortcutAt < DIAL_MS) return false;
    const hasGrown = isSlower(roundTripMs, this.shortcutMs);
    return this.shortcutStep === 'compete' || hasGrown || now - this.shortcutAt >= SHORTCUT_INTERVAL_MS;
  }

  /** Whether `isShortcutDue()` has nothing to find or to remember at this round trip. */
  rulesOutShortcut(roundTripMs: number): boolean {
    return roundTripMs <= FAR_MS && roundTripMs >= this.shortcutMs;
  }

  /** Makes the next long round trip count as new. */
  reset(): void {
    this.lastRelay = undefined;
    this.shortcutMs = 0;
  }

  /** @param links the candidates, nearest first. */
  send(occasion: Occasion, data: UnicastData, links: Peer[], isConfined: boolean, now: number): void {
    switch (occasion.name) {
      case 'cold':
        return this.spread(data, links, isConfined, now);
      case 'loss':
        return this.copy(data, this.rotate(links, 0).slice(0, 1), RelayFlag.dial, 'optional', now);
      case 'overdue':
        return this.repair(data, links, occasion.count, occasion.hasFreeCopy, now);
      case 'silence':
        return this.seekWay(data, links, occasion.ms, occasion.hasFreeCopy, now);
      case 'shortcut':
        return this.seekShortcut(data, links, occasion.ms, now);
    }
  }

  /** Prefers links in the member's zone. They are the likeliest to find it, and their copies need not leave that zone. */
  private spread(data: UnicastData, links: Peer[], isConfined: boolean, now: number): void {
    const inZone = links.filter(link => link.isRemote && this.relays.isInZoneOf(link, this.id));
    const others = links.filter(link => !inZone.includes(link));
    for (const link of [...inZone, ...others].slice(0, FEW_LINKS)) {
      const isInZone = inZone.includes(link);
      // The link is presumed to have as many links as this node, and as many in its own zone.
      const fanOut = isInZone ? links.filter(each => !each.isRemote).length : links.length;
      if (!this.budget.pay(data.bytes.length, 1 + fanOut, 'optional', now)) return;
      const confined = isConfined || isInZone ? RelayFlag.confined : 0;
      this.relays.sendData(link, this.id, RelayFlag.spread | confined, data);
    }
  }

  /** One copy mostly suffices, so the second must not use up what the next loss needs. */
  private repair(data: UnicastData, candidates: Peer[], count: number, hasFreeCopy: boolean, now: number): void {
    const [first, ...others] = this.rotate(candidates, count - 2).slice(0, FEW_LINKS);
    if (first === undefined) return;
    if (hasFreeCopy) this.relays.sendData(first, this.id, 0, data);
    else this.copy(data, [first], 0, 'urgent', now);
    this.copy(data, others, 0, 'optional', now);
  }

  private seekWay(data: UnicastData, candidates: Peer[], silentMs: number, hasFreeCopy: boolean, now: number): void {
    const isFirst = this.silenceAt < now - silentMs;
    this.silenceAt = now;
    // Each link leads two searches in a row: one to dial the member, and one to reach it.
    const links = this.rotate(candidates, Math.floor(silentMs / (2 * DIAL_MS)));
    for (const [index, link] of links.slice(0, FEW_LINKS).entries()) {
      const isFree = index === 0 && hasFreeCopy;
      if (isFree || this.budget.pay(data.bytes.length, RELAY_HOPS, 'urgent', now))
        this.relays.sendData(link, this.id, RelayFlag.dial, data);
    }
    // Behind a NAT, only a link that has a session already can reach the member.
    if (isFirst) this.copy(data, links.slice(FEW_LINKS), 0, 'optional', now);
  }

  private seekShortcut(data: UnicastData, links: Peer[], roundTripMs: number, now: number): void {
    const shortcuts = findShortcuts(links, roundTripMs);
    this.shortcutAt = now;
    // A search that the budget refuses stays due.
    if (!this.budget.canPay(data.bytes.length, RELAY_HOPS * Math.min(FEW_LINKS, shortcuts.length), 'optional', now)) {
      this.shortcutMs = 0;
      return;
    }
    const isDialing = this.shortcutStep === 'dial';
    this.shortcutStep = isDialing ? 'compete' : 'dial';
    this.shortcutMs = roundTripMs;
    this.copy(data, shortcuts, isDialing ? RelayFlag.dial : 0, 'optional', now);
  }

  private copy(data: UnicastData, links: Peer[], flags: number, urgency: Urgency, now: number): void {
    for (const link of links) {
      if (this.budget.pay(data.bytes.length, RELAY_HOPS, urgency, now))
        this.relays.sendData(link, this.id, flags, data);
    }
  }

  /** Puts the last relay first, and then moves that many links to the end. */
  private rotate(links: Peer[], steps: number): Peer[] {
    const sorted = links.toSorted((a, b) => Number(b.id === this.lastRelay) - Number(a.id === this.lastRelay));
    const start = steps % sorted.length;
    return [...sorted.slice(start), ...sorted.slice(0, start)];
  }
}

/** The links that may be on a quicker path, nearest first. */
function findShortcuts(links: Peer[], roundTripMs: number): Peer[] {
  const nearer = links.filter(link => isSlower(roundTripMs, link.roundTrip.minimumMs));
  if (nearer.length === links.length) return nearer;
  // Other links are as far, so distance is the likely cause. It is the same for all nearby links, and one will do.
  const local = nearer.filter(link => link.roundTrip.minimumMs <= Math.max(NEAR_MS, roundTripMs / 4));
  return nearer.slice(Math.max(0, local.length - 1));
}

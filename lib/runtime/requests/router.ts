import { type GwyhEngine, isLive, type NodeId } from '../../engine/index.js';
import type { Directory } from './directory.js';
import type { Query } from './query.js';
import type { MemberIdentity } from './request-types.js';

/** How long a request waits for a member or a name that may just have been announced. */
const PROPAGATION_MS = 250;

/** After this time a node takes its member list for complete, even if it is empty or still growing. */
const JOIN_MS = 5_000;

/** Members that a request without a target asks for their profile at a time. Each may cost a handshake. */
const MAX_FETCHES = 16;

/** How long a list of candidates is reused. No event reports that a member stalls or recovers. */
const ROUTE_MS = 250;

const MAX_ROUTES = 1_024;

/** A member to ask, or why there is none. `absent`: the requested member is not in the cluster. */
export type Choice = MemberIdentity | 'wait' | 'none' | 'absent';

/** Chooses the members that get a request. */
export class Router {
  private readonly routes = new Map<string, { members: readonly MemberIdentity[]; next: number; expiresAt: number }>();
  /** Members that announced a drain directly. Their new profile may arrive later. */
  private readonly draining = new Set<NodeId>();
  /** Where a new round robin starts. Differs between nodes, so that they do not all start with the same member. */
  private rotation: number;
  private readyAt = Infinity;
  private joinedAt = Infinity;

  constructor(
    private readonly self: MemberIdentity,
    private readonly engine: GwyhEngine,
    private readonly directory: Directory,
    private readonly startedAt: number,
  ) {
    this.rotation = parseInt(self.id.slice(-4), 16);
  }

  /** Must be called when a profile changes. */
  invalidate(): void {
    if (this.routes.size > 0) this.routes.clear();
  }

  ready(now: number): void {
    this.readyAt = now;
    this.joinedAt = now + PROPAGATION_MS;
  }

  memberChanged(id: NodeId, now: number): void {
    this.invalidate();
    if (this.liveMember(id) === undefined) this.draining.delete(id);
    // The member list arrives in pages, some of them after the node is ready.
    if (now >= this.readyAt && now < this.joinedAt)
      this.joinedAt = Math.min(now + PROPAGATION_MS, this.readyAt + JOIN_MS);
  }

  markDraining(id: NodeId): void {
    if (this.liveMember(id) !== undefined) this.draining.add(id);
    this.invalidate();
  }

  isJoining(now: number): boolean {
    return now < this.joinedAt && this.engine.expectsPeers(now);
  }

  /** Whether the member list is complete. A cluster's first node never joins, and must not wait forever. */
  knowsAllMembers(now: number): boolean {
    return !this.isJoining(now) || (this.engine.members.length === 0 && now - this.startedAt >= JOIN_MS);
  }

  /** Chooses one member, other than those that have refused the request. */
  choose(query: Query, refused: readonly NodeId[] | undefined, now: number): Choice {
    const isRecent = now - query.startedAt < PROPAGATION_MS;
    if (query.member !== undefined) {
      const isUnknown = query.member !== this.self.id && this.engine.member(query.member) === undefined;
      return isUnknown && (isRecent || this.isJoining(now)) ? 'wait' : this.check(query, query.member, now);
    }
    const member =
      refused === undefined ? this.nextInRoute(query, now) : pick(this.best(query, refused, now), this.rotation++);
    if (member?.zone === this.self.zone) return member;
    // A member in this node's zone may be about to appear.
    if (member !== undefined) return isRecent && this.isJoining(now) ? 'wait' : member;
    if (isRecent || this.isJoining(now)) return 'wait';
    let fetches = 0;
    for (const { id } of this.engine.members) {
      if (this.check(query, id, now) === 'wait' && ++fetches === MAX_FETCHES) break;
    }
    return fetches > 0 ? 'wait' : 'none';
  }

  /** Decides whether the query applies to one member. */
  check(query: Query, id: NodeId, now: number): Choice {
    const member = this.liveMember(id);
    if (member === undefined) return 'absent';
    if (this.matches(query, member)) return { id, zone: member.zone };
    return isInZones(query, member) && this.directory.fetchIfUnknown(id, now) ? 'wait' : 'none';
  }

  private nextInRoute(query: Query, now: number): MemberIdentity | undefined {
    let route = this.routes.get(query.routeKey);
    if (route === undefined) {
      if (this.routes.size >= MAX_ROUTES) this.routes.clear();
      route = { members: [], next: this.rotation++, expiresAt: now };
      this.routes.set(query.routeKey, route);
    }
    if (now >= route.expiresAt) {
      route.members = this.best(query, [], now);
      route.expiresAt = now + ROUTE_MS;
    }
    return pick(route.members, route.next++);
  }

  /** The matching members of the best rank: responsive and not suspect first, then in this node's zone. */
  private best(query: Query, refused: readonly NodeId[], now: number): MemberIdentity[] {
    const ranks: MemberIdentity[][] = [[], [], [], []];
    for (const member of [{ ...this.self, state: 'up' }, ...this.engine.members]) {
      const { id, zone, state } = member;
      if (refused.includes(id) || !this.matches(query, member)) continue;
      // A member stays up while others reach it, even if this node does not.
      const isHealthy = state === 'up' && !this.engine.unicast.isStalled(id, now);
      ranks[(isHealthy ? 0 : 2) + (zone === this.self.zone ? 0 : 1)]!.push(Object.freeze({ id, zone }));
    }
    return ranks.find(members => members.length > 0) ?? [];
  }

  private matches(query: Query, member: MemberIdentity): boolean {
    const profile = this.directory.profileOf(member.id);
    if (query.mustAdvertise && (!profile.catalog.serves(query.service) || this.draining.has(member.id))) return false;
    return isInZones(query, member) && (query.tags?.every(([name, value]) => profile.tags[name] === value) ?? true);
  }

  private liveMember(id: NodeId): MemberIdentity | undefined {
    if (id === this.self.id) return this.self;
    const member = this.engine.member(id);
    return member !== undefined && isLive(member.state) ? member : undefined;
  }
}

function isInZones({ zones }: Query, { zone }: MemberIdentity): boolean {
  return zones === undefined || zones.includes(zone);
}

function pick(members: readonly MemberIdentity[], turn: number): MemberIdentity | undefined {
  return members.length === 0 ? undefined : members[turn % members.length];
}

import { type GwyhEngine, isLive, type NodeId, put } from '../../../engine/index.js';
import type { AvoidedMember } from '../../monitoring/statistics/statistics-types.js';
import { findAffine } from './affinity.js';
import { Balancer } from './load-balancer.js';
import type { Candidate } from './candidate.js';
import type { Directory } from '../directory/directory.js';
import type { Catalog } from '../directory/profile.js';
import { type JoinProgress, PROPAGATION_MS } from '../directory/join-progress.js';
import type { HandlerName } from '../../messaging/messages.js';
import type { MemberHealth, Reachability } from './reachability.js';
import type { MemberIdentity } from '../../messaging/request-types.js';

/** Members that a request without a target asks for their profile at a time. Each may cost a handshake. */
const MAX_FETCHES = 16;

const MAX_ROUTES = 1_024;
const MAX_AVOIDED = 32;

interface Route {
  readonly balancer: Balancer;
  version: number;
  /** The candidates whose applications are not initialised yet. */
  starting: NodeId[];
}

/** What decides the members that may be chosen. */
export interface RouteQuery {
  /** The name under which members advertise the handler. */
  readonly handler: HandlerName;
  readonly startedAt: number;
  readonly zones: readonly string[] | undefined;
  readonly tags?: readonly (readonly [string, string])[] | undefined;
  readonly member?: NodeId | undefined;
  readonly mustAdvertise: boolean;
  /** Only members with this `service` option. */
  readonly service?: string | undefined;
  /** Only members whose catalog passes. */
  readonly accepts?: ((catalog: Catalog) => boolean) | undefined;
  /** Equal for queries with the same candidates. */
  readonly routeId: string;
}

/** A member to ask. A balancer that chose it must be told the outcome. */
export type Target =
  | { readonly member: MemberIdentity; readonly balancer?: undefined }
  | { readonly member: MemberIdentity; readonly balancer: Balancer; readonly candidate: Candidate };

/**
 * Why there is no target yet.
 *
 * - `unknown`: a member or a profile may be on its way, and nothing reports that it is not.
 * - `joining`: the member list is incomplete.
 * - `silent`: the matching members do not answer, but may only be busy.
 * - `down`: the same, and they are reported down.
 */
export type Delay = 'unknown' | 'joining' | 'silent' | 'down';

/** Why there is no target at all. `absent`: the requested member is not in the cluster. */
type NoTarget = 'none' | 'absent' | 'unreachable' | 'unjoined';

export type Choice = Target | Delay | NoTarget;

/** Finds the members that may get a request. */
export class Router {
  private readonly routes = new Map<string, Route>();
  /** By name. Queries that differ in their options learn from each other. */
  private readonly measurements = new Map<string, WeakMap<MemberHealth, Candidate>>();
  private version = 0;
  private rotation: number;

  /** @param servesOwnCall whether this node takes its own request although it no longer advertises the name. */
  constructor(
    private readonly self: MemberIdentity,
    private readonly engine: GwyhEngine,
    private readonly directory: Directory,
    private readonly reachability: Reachability,
    private readonly join: JoinProgress,
    private readonly servesOwnCall: (query: RouteQuery) => boolean,
  ) {
    this.rotation = parseInt(self.id.slice(-4), 16);
  }

  /** Must be called when the members or a profile change. */
  invalidate(): void {
    this.version++;
  }

  choose(query: RouteQuery, excluded: readonly NodeId[] | undefined, now: number): Choice {
    if (query.member !== undefined) return this.chooseNamed(query, query.member, now);
    const { balancer, starting } = this.routeOf(query);
    const initialised = starting.length > 0 ? balancer.choose(starting.concat(excluded ?? []), now) : undefined;
    const candidate = initialised ?? balancer.choose(excluded, now);
    if (candidate?.isLocal) return { member: candidate.member, balancer, candidate };
    const isRecent = now - query.startedAt < PROPAGATION_MS;
    const isJoining = this.join.isJoining(now);
    // A member in this node's zone may be about to appear.
    if (candidate !== undefined)
      return isRecent && isJoining ? 'unknown' : { member: candidate.member, balancer, candidate };
    if (!excluded?.includes(this.self.id) && this.isInScope(query, this.self) && this.servesOwnCall(query)) {
      return { member: this.self };
    }
    if (isJoining) return this.join.hasFailed(query.startedAt) ? 'unjoined' : 'joining';
    const others = balancer.candidates.filter(({ member }) => !excluded?.includes(member.id));
    if (others.some(({ health }) => health.path !== 'lost')) return 'silent';
    if (this.hasLingering(query, excluded)) return 'down';
    if (isRecent || this.fetchProfiles(query, now)) return 'unknown';
    // A node that is cut off cannot know what its cluster serves.
    const isCutOff = this.join.state.hasLostAllMembers && !this.reachability.hasLastLostEnded;
    return others.length > 0 || isCutOff ? 'unreachable' : 'none';
  }

  /** See `Balancer.chooseInstead()`. */
  chooseInstead(
    query: RouteQuery,
    chosen: Candidate,
    share: number,
    excluded: NodeId[],
    now: number,
  ): Target | undefined {
    const { balancer, starting } = this.routeOf(query);
    const candidate = balancer.chooseInstead(chosen, share, [...excluded, ...starting], now);
    return candidate && { member: candidate.member, balancer, candidate };
  }

  /** Chooses the member that every node chooses for this key, whatever its load and zone, and even if it is silent. */
  chooseByKey(query: RouteQuery, key: string, excluded: readonly NodeId[] | undefined, now: number): Choice {
    const { balancer, starting } = this.routeOf(query);
    const reachable = balancer.candidates.filter(
      ({ member, health }) => health.path !== 'cut' && health.path !== 'lost' && !excluded?.includes(member.id),
    );
    const initialised = starting.length > 0 ? reachable.filter(({ member }) => !starting.includes(member.id)) : [];
    const candidate = findAffine(initialised.length > 0 ? initialised : reachable, key);
    if (candidate === undefined || query.member !== undefined) return this.choose(query, excluded, now);
    // The member list may still lack the key's member.
    if (now - query.startedAt < PROPAGATION_MS && this.join.isJoining(now)) return 'unknown';
    return { member: candidate.member, balancer, candidate };
  }

  /** That member as a target, if it matches. */
  targetOf(query: RouteQuery, id: NodeId): Target | undefined {
    const { balancer } = this.routeOf(query);
    const candidate = balancer.candidates.find(({ member }) => member.id === id);
    return candidate && { member: candidate.member, balancer, candidate };
  }

  /** The live members that match, whether or not they answer. */
  candidatesOf(query: RouteQuery): readonly Candidate[] {
    return this.routeOf(query).balancer.candidates;
  }

  /** Decides whether the query applies to one member. */
  check(query: RouteQuery, id: NodeId, now: number): MemberIdentity | 'unknown' | 'none' | 'absent' {
    const known = this.engine.member(id);
    const member = known !== undefined && isLive(known.state) ? known : id === this.self.id ? this.self : undefined;
    if (member === undefined) return 'absent';
    if (this.matches(query, member)) return { id, zone: member.zone };
    return isInZones(query, member) && this.directory.fetchIfUnknown(id, now) ? 'unknown' : 'none';
  }

  /** Whether the query applies to a member, live or not, by its last known profile. */
  matches(query: RouteQuery, member: MemberIdentity): boolean {
    const { id } = member;
    if (!this.isInScope(query, member)) return false;
    if (!query.mustAdvertise) return true;
    return this.directory.profileOf(id).catalog.serves(query.handler) && !this.reachability.isDraining(id);
  }

  /** The live members that any balancer avoids. */
  avoided(now: number): AvoidedMember[] {
    const reasons = new Map([...this.routes.values()].flatMap(({ balancer }) => [...balancer.avoided(now)]));
    return [...reasons]
      .filter(([id]) => id === this.self.id || isLive(this.engine.member(id)?.state ?? 'down'))
      .slice(0, MAX_AVOIDED)
      .map(([id, reason]) => ({ id, ...this.directory.nameOf(id), reason }));
  }

  private chooseNamed(query: RouteQuery, id: NodeId, now: number): Choice {
    if (this.reachability.isLingering(id)) return 'down';
    if (id !== this.self.id && this.engine.member(id) === undefined) {
      if (this.join.isJoining(now)) return this.join.hasFailed(query.startedAt) ? 'unjoined' : 'joining';
      if (now - query.startedAt < PROPAGATION_MS) return 'unknown';
    }
    const member = this.check(query, id, now);
    if (typeof member === 'string') return member;
    const path = this.reachability.pathOf(id);
    return path === 'cut' || path === 'lost' ? 'unreachable' : { member };
  }

  private routeOf(query: RouteQuery): Route {
    const { routes, self } = this;
    const route = routes.get(query.routeId) ?? put(routes, query.routeId, this.createRoute(query), MAX_ROUTES);
    if (route.version !== this.version) {
      route.version = this.version;
      const members = [self, ...this.engine.members].filter(member => this.matches(query, member));
      route.balancer.setMembers(members, id => this.reachability.healthOf(id));
      route.starting = members.map(({ id }) => id).filter(id => this.directory.profileOf(id).catalog.isStarting);
    }
    return route;
  }

  private createRoute({ handler: { fullName } }: RouteQuery): Route {
    const known = this.measurements.get(fullName) ?? put(this.measurements, fullName, new WeakMap(), MAX_ROUTES);
    const { pressure } = this.engine;
    const balancer = new Balancer(this.self.zone, this.rotation, known, (id, now) => pressure.isSwamped(id, now));
    this.rotation++;
    return { balancer, version: -1, starting: [] };
  }

  private hasLingering(query: RouteQuery, excluded: readonly NodeId[] | undefined): boolean {
    for (const id of this.reachability.lingering) {
      const member = this.engine.member(id);
      if (member !== undefined && !excluded?.includes(id) && this.matches(query, member)) return true;
    }
    return false;
  }

  /** Returns whether a profile that may match is still on its way. */
  private fetchProfiles(query: RouteQuery, now: number): boolean {
    const fetched = this.engine.members.values().filter(({ id }) => this.check(query, id, now) === 'unknown');
    return fetched.take(MAX_FETCHES).toArray().length > 0;
  }

  private isInScope(query: RouteQuery, member: MemberIdentity): boolean {
    const { tags, catalog } = this.directory.profileOf(member.id);
    if (query.service !== undefined && this.directory.nameOf(member.id)?.service !== query.service) return false;
    if (query.accepts?.(catalog) === false) return false;
    return isInZones(query, member) && (query.tags?.every(([name, value]) => tags[name] === value) ?? true);
  }
}

function isInZones({ zones }: RouteQuery, { zone }: MemberIdentity): boolean {
  return zones === undefined || zones.includes(zone);
}

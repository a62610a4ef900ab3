import type { NodeId } from '../../../engine/index.js';
import { compilePattern, GROUP_NAMESPACE, LookupCache, PatternIndex } from '../../../shared/index.js';
import type { Expectation } from '../../config/expected-groups.js';
import type { Catalog } from '../../routing/directory/profile.js';
import type { Vacancy } from '../../messaging/group-messages.js';
import type { RouteQuery } from '../../routing/load-balancing/router.js';

/** Subscriptions without a member that are remembered. Most come in pairs, with and without a service. */
const MAX_VACANT = 8_192;

/** The lookup of a longer pattern is not cached. */
const MAX_CACHED_LENGTH = 256;

/** A group that has had no member for this long is taken for removed, ms. */
export const FORGET_MS = 600_000;

/** Interval at which a waiting event checks whether its group is still remembered, ms. */
export const RECHECK_MS = 5_000;

const NONE: readonly never[] = [];

/** A pattern that a group handles in a zone: with any of its members, or with those of one service. */
export interface Subscription {
  readonly id: string;
  readonly group: string;
  readonly pattern: string;
  readonly zone: string;
  readonly service: string | undefined;
  readonly matches: (pattern: string) => boolean;
  members: number;
  /** The group has the matching events from this time on. -Infinity if it has all, Infinity until it has caught up. */
  since: number;
}

/** A group, or one member's handlers outside groups, that must get an event. */
export interface Destination extends Omit<RouteQuery, 'handler' | 'startedAt' | 'mustAdvertise'> {
  /** `NO_GROUP` if `member` is set. */
  readonly group: string;
  readonly pattern: string;
  /** How many ms events wait for a member, if the application has set that. */
  readonly timeoutMs?: number | undefined;
  /**
   * Set if the group is only expected to handle the pattern. Events of different patterns wait there together, so it has
   * no members: each event moves on when a subscription for its own pattern is known.
   */
  readonly isProvisional?: boolean;
}

/** The earlier events that a group has not got. */
export interface Arrears {
  readonly destination: Destination;
  /** It has those from this time on, through any of its subscriptions. */
  readonly until: number;
}

/** Stands in for a group's subscriptions in all zones, and is never forgotten. */
type Expected = Expectation & Pick<Subscription, 'matches' | 'since'>;

interface Membership {
  readonly catalog: Catalog;
  readonly subscriptions: Subscription[];
}

/** The queue groups in the members' catalogs, those that have lost their last member, and the expected ones. */
export class KnownGroups {
  /** Grows with each new subscription. */
  version = 0;
  private readonly expected = new Map<string, Expected>();
  private readonly subscriptions = new Map<string, Subscription>();
  private index: PatternIndex<Subscription> | undefined;
  private readonly byMember = new Map<NodeId, Membership>();
  /** Like `byMember`, for the subscriptions of each member's service. */
  private readonly byReplica = new Map<NodeId, Membership>();
  /** Since when each has had no member, oldest first. */
  private vacant = new Map<Subscription, number>();
  private readonly cached = new LookupCache<string, readonly Destination[]>();

  /** @param onChange called when `find()` may have another result. */
  constructor(private readonly onChange: () => void) {}

  /** Since when the oldest vacant subscription has had no member. Infinity if there is none. */
  get vacantSince(): number {
    return this.vacant.values().next().value ?? Infinity;
  }

  /** Whether `update()` would add a subscription. */
  isNew(zone: string, catalog: Catalog): boolean {
    return catalog
      .namesIn(GROUP_NAMESPACE)
      .some(each => !this.subscriptions.has(subscriptionIdOf(each.fullName, each.isPattern, zone)));
  }

  /** @param since the group has the matching events from this time on. */
  expect(expectation: Expectation, since: number): void {
    const { group, pattern, isText, service } = expectation;
    const key = JSON.stringify([group, pattern, service]);
    const matches = matcherOf(pattern, isText);
    this.expected.set(key, { ...expectation, matches, since: this.expected.get(key)?.since ?? since });
    this.forgetLookups();
  }

  isExpected({ group, pattern }: Pick<Subscription, 'group' | 'pattern'>): boolean {
    return this.expecting(pattern).some(each => each.group === group);
  }

  /** Whether an expected group may belong to the service. */
  expectsService(service: string, pattern: string): boolean {
    return this.expectingIn(service, pattern).length > 0;
  }

  /** The longest `waitMs` of the expected groups that may belong to the service. */
  waitFor(service: string, pattern: string): number | undefined {
    return this.expected.size === 0 ? undefined : longestWait(this.expectingIn(service, pattern));
  }

  subscriptionsOf(id: NodeId): readonly Subscription[] {
    return this.byMember.get(id)?.subscriptions ?? NONE;
  }

  /**
   * Records a member's catalog, which is empty if it has departed. Returns false if it was recorded before.
   * @param service the member's, to record the catalog for the events of that service instead of all others.
   */
  update(id: NodeId, zone: string, catalog: Catalog, now: number, service?: string): boolean {
    const members = service === undefined ? this.byMember : this.byReplica;
    const before = members.get(id);
    if (before?.catalog === catalog) return false;
    const subscriptions = catalog.namesIn(GROUP_NAMESPACE).map(({ fullName, isPattern }) => {
      const subscription = this.subscriptionOf(fullName, isPattern, zone, service);
      subscription.members++;
      this.vacant.delete(subscription);
      return subscription;
    });
    for (const each of before?.subscriptions ?? NONE) {
      each.members--;
      if (each.members === 0) this.vacant.set(each, now);
    }
    if (subscriptions.length > 0) members.set(id, { catalog, subscriptions });
    else members.delete(id);
    return true;
  }

  /** The vacancies that began before that time. */
  listVacancies(before: number, now: number): Vacancy[] {
    const earlier = [...this.vacant].filter(([, since]) => since < before);
    return earlier.map(([{ id, service }, at]) => {
      const [fullName, isPattern, zone] = JSON.parse(id) as [string, boolean, string];
      const vacancy = [fullName, isPattern, zone, Math.ceil(now - at)] as const;
      return service === undefined ? vacancy : [...vacancy, service];
    });
  }

  /** Returns the subscriptions without a service that were not known. */
  addVacancies(vacancies: readonly Vacancy[], now: number): Subscription[] {
    const added = new Map<Subscription, number>();
    for (const [fullName, isPattern, zone, ms, service] of vacancies) {
      if (this.subscriptions.has(subscriptionIdOf(fullName, isPattern, zone, service))) continue;
      added.set(this.subscriptionOf(fullName, isPattern, zone, service), now - ms);
    }
    this.vacant = new Map([...this.vacant, ...added].sort((a, b) => a[1] - b[1]));
    return [...added.keys()].filter(isGeneral);
  }

  /** Removes the subscriptions that have been vacant since that time, or exceed the limit. Returns those without a service. */
  forget(vacantSince: number): Subscription[] {
    const forgotten: Subscription[] = [];
    for (const [subscription, since] of this.vacant) {
      if (since > vacantSince && this.vacant.size <= MAX_VACANT) break;
      this.vacant.delete(subscription);
      this.subscriptions.delete(subscription.id);
      forgotten.push(subscription);
    }
    if (forgotten.length > 0) this.forgetLookups();
    return forgotten.filter(isGeneral);
  }

  /** One destination per group that handles the pattern in one of the zones, and with members of the service if one is given. */
  find(pattern: string, zones: readonly string[] | undefined, service?: string): readonly Destination[] {
    if (this.subscriptions.size === 0 && this.expected.size === 0) return NONE;
    if (pattern.length > MAX_CACHED_LENGTH) return this.match(pattern, zones, service);
    // A plain pattern that looks like the key of another lookup gets a key of that form too.
    const isPlain = zones === undefined && service === undefined && pattern[0] !== '[';
    const key = isPlain ? pattern : JSON.stringify([pattern, zones, service]);
    return this.cached.get(key) ?? this.cached.offer(key, this.match(pattern, zones, service));
  }

  /** Like `find()`, but only the groups that take the event through one of the `chosen` subscriptions. */
  findGaps(chosen: readonly Subscription[], pattern: string, zones: readonly string[] | undefined): readonly Arrears[] {
    const groups = new Set(chosen.filter(each => takes(each, pattern, zones)).map(each => each.group));
    if (groups.size === 0) return NONE;
    const subscribed = this.taking(pattern, zones);
    const taking = [...subscribed, ...this.expecting(pattern)];
    const earliestSince = ({ group }: Destination): number =>
      Math.min(...taking.filter(each => each.group === group).map(({ since }) => since));
    const destinations = this.find(pattern, zones).filter(({ group }) => groups.has(group));
    return destinations.map(destination => ({ destination, until: earliestSince(destination) }));
  }

  private match(pattern: string, zones: readonly string[] | undefined, service: string | undefined): Destination[] {
    const byGroup = Map.groupBy(this.taking(pattern, zones, service), each => each.group);
    const expected = this.expecting(pattern).filter(each => service === undefined || each.service === service);
    const groups = new Set([...byGroup.keys(), ...expected.map(({ group }) => group)]);
    return [...groups].map(group => {
      const patterns = [...new Set(byGroup.get(group)?.map(each => each.pattern))];
      const timeoutMs = longestWait(expected.filter(each => each.group === group));
      const routeId = JSON.stringify([GROUP_NAMESPACE + group, patterns, zones, timeoutMs]);
      const destination = { routeId, group, pattern, zones, timeoutMs };
      return patterns.length > 0 ? destination : { ...destination, isProvisional: true, accepts: () => false };
    });
  }

  private taking(pattern: string, zones: readonly string[] | undefined, service?: string): Subscription[] {
    this.index ??= PatternIndex.of(this.subscriptions.values(), each => each.pattern);
    return this.index.find(pattern).filter(each => takes(each, pattern, zones, service));
  }

  private forgetLookups(): void {
    this.index = undefined;
    this.cached.clear();
    this.onChange();
  }

  private expecting(pattern: string): Expected[] {
    return [...this.expected.values()].filter(each => each.matches(pattern));
  }

  private expectingIn(service: string, pattern: string): Expected[] {
    return this.expecting(pattern).filter(each => (each.service ?? service) === service);
  }

  private subscriptionOf(
    fullName: string,
    isPattern: boolean,
    zone: string,
    service: string | undefined,
  ): Subscription {
    const id = subscriptionIdOf(fullName, isPattern, zone, service);
    const known = this.subscriptions.get(id);
    if (known !== undefined) return known;
    const group = groupOf(fullName);
    const pattern = fullName.slice(GROUP_NAMESPACE.length + group.length + 1);
    const matches = matcherOf(pattern, isPattern);
    const subscription = { id, group, pattern, zone, service, matches, members: 0, since: Infinity };
    this.subscriptions.set(id, subscription);
    this.version++;
    this.forgetLookups();
    return subscription;
  }
}

/** The names of a catalog's groups, as one string. */
export function groupsOf(catalog: Catalog): string {
  return [...new Set(catalog.namesIn(GROUP_NAMESPACE).map(({ fullName }) => groupOf(fullName)))].sort().join('\0');
}

/** The destination for events that only the members of one service may take. */
export function restrictToService(to: Destination, service: string, timeoutMs: number | undefined): Destination {
  return { ...to, routeId: JSON.stringify([service, timeoutMs, to.routeId]), service, timeoutMs };
}

function matcherOf(pattern: string, hasWildcards: boolean): (name: string) => boolean {
  return hasWildcards ? compilePattern(pattern) : name => name === pattern;
}

function longestWait(expectations: readonly Expectation[]): number | undefined {
  const waits = expectations.flatMap(({ waitMs }) => waitMs ?? []);
  return waits.length > 0 ? Math.max(...waits) : undefined;
}

function isGeneral({ service }: Subscription): boolean {
  return service === undefined;
}

function takes(
  subscription: Subscription,
  pattern: string,
  zones: readonly string[] | undefined,
  service?: string,
): boolean {
  return (
    subscription.service === service && subscription.matches(pattern) && zones?.includes(subscription.zone) !== false
  );
}

function groupOf(fullName: string): string {
  return fullName.slice(GROUP_NAMESPACE.length, fullName.indexOf('\0'));
}

function subscriptionIdOf(fullName: string, isPattern: boolean, zone: string, service?: string): string {
  return JSON.stringify([fullName, isPattern, zone, service]);
}

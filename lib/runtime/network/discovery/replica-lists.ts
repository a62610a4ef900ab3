import { type Endpoint, formatEndpoint, put } from '../../../engine/index.js';
import type { Seed } from './seed-provider.js';

/** A member that runs this long after it was dropped is not shutting down, ms. Less than the time between lookups. */
const OUTLIVED_MS = 50_000;

/** A list that has dropped a running member is no evidence for this long, ms. Some DNS servers answer with a sample. */
const DISTRUST_MS = 600_000;

/** Of each list. The oldest entries go first. */
const MAX_DROPPED = 2_048;

/** `unknown`: the member is a fixed seed, or no list that can be trusted applies to it. */
export type Listing = 'listed' | 'dropped' | 'never listed' | 'unknown';

export interface KnownMember {
  readonly endpoint: Endpoint;
  /** What was dropped before this time was an earlier user of the address. */
  readonly knownSince: number;
}

/** What the names and providers among the seeds say about which members exist. Times are monotonic ms. */
export class ReplicaLists {
  private readonly lists: ReadonlyMap<Seed, SeedList>;

  constructor(seeds: readonly Seed[]) {
    this.lists = new Map(seeds.map(seed => [seed, new SeedList()]));
  }

  /** Every seed has had a successful lookup at this time or later. */
  get answeredAt(): number {
    return Math.min(...this.all.map(list => list.answeredAt));
  }

  get endpoints(): Endpoint[] {
    return this.all.flatMap(list => list.endpoints);
  }

  record(seed: Seed, endpoints: readonly Endpoint[], running: () => readonly KnownMember[], now: number): void {
    const list = this.lists.get(seed);
    if (list?.listsReplicas) list.checkDrops(running(), now);
    list?.replace(endpoints, now);
  }

  listingOf(member: KnownMember, now: number): Listing {
    const having = this.all.filter(list => list.has(member.endpoint));
    if (having.length > 0) return having.some(list => list.listsReplicas) ? 'listed' : 'unknown';
    const lists = this.all.filter(list => list.listsReplicas);
    if (lists.length === 0 || lists.some(list => now < list.distrustedUntil)) return 'unknown';
    return lists.some(list => list.droppedAt(member) < Infinity) ? 'dropped' : 'never listed';
  }

  private get all(): SeedList[] {
    return [...this.lists.values()];
  }
}

/** The answers for one seed. Its tables hold each `host:port`, and each host for the cluster workers on other ports. */
class SeedList {
  endpoints: readonly Endpoint[] = [];
  answeredAt = -Infinity;
  distrustedUntil = -Infinity;
  /** False for a fixed seed, which has only ever had one address of each family. */
  listsReplicas = false;
  private listed = new Set<string>();
  private readonly dropped = new Map<string, number>();

  has(endpoint: Endpoint): boolean {
    return this.listed.has(formatEndpoint(endpoint));
  }

  /** Infinity unless the member was dropped. */
  droppedAt({ endpoint, knownSince }: KnownMember): number {
    const times = namesOf(endpoint).map(name => this.dropped.get(name) ?? Infinity);
    return Math.min(...times.filter(time => time > knownSince));
  }

  checkDrops(running: readonly KnownMember[], now: number): void {
    if (running.some(member => now - this.droppedAt(member) >= OUTLIVED_MS)) this.distrustedUntil = now + DISTRUST_MS;
  }

  replace(endpoints: readonly Endpoint[], now: number): void {
    const listed = new Set(endpoints.flatMap(namesOf));
    for (const name of listed) this.dropped.delete(name);
    for (const name of this.listed) if (!listed.has(name)) put(this.dropped, name, now, MAX_DROPPED);
    this.listsReplicas ||= hasSeveralOfOneFamily([...this.endpoints, ...endpoints]);
    this.listed = listed;
    this.endpoints = endpoints;
    this.answeredAt = now;
  }
}

function namesOf(endpoint: Endpoint): string[] {
  return [formatEndpoint(endpoint), endpoint.address];
}

function hasSeveralOfOneFamily(endpoints: readonly Endpoint[]): boolean {
  const families = new Set(endpoints.map(({ address }) => address.includes(':')));
  return new Set(endpoints.map(formatEndpoint)).size > families.size;
}

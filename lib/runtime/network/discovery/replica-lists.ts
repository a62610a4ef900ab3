import { type Endpoint, formatEndpoint, put } from '../../../engine/index.js';
import type { Seed } from './seed-provider.js';

/** A member that runs this long after it was dropped is not shutting down, ms. Less than the time between lookups. */
const OUTLIVED_MS = 50_000;

/** A lookup may lack a new replica for this long, because DNS answers are cached, ms. */
export const LISTING_LAG_MS = 30_000;

/** Some DNS servers answer with a sample, so an omission is confirmed by this many answers in a row. */
const CONFIRMING_ANSWERS = 8;

/** The min time between those answers, ms. Together they outlast a sample that is cached for a minute. */
const ANSWER_SPACING_MS = 9_000;

/** The time between lookups while an omission is unconfirmed, ms. */
export const CONFIRM_INTERVAL_MS = ANSWER_SPACING_MS + 1_000;

/** Max dropped endpoints that each list remembers. The oldest go first. */
const MAX_DROPPED = 2_048;

/**
 * - `omitted`: the member is no longer listed, but the answers may be samples. It is `dropped` once that is confirmed.
 * - `unknown`: the member is a fixed seed, or no list that can be trusted applies to it.
 */
export type Listing = 'listed' | 'omitted' | 'dropped' | 'never listed' | 'unknown';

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

  /** All lists of replicas have confirmed the omissions that began by this time. */
  get confirmedUntil(): number {
    return Math.min(...this.all.filter(list => list.listsReplicas).map(list => list.confirmedUntil));
  }

  get endpoints(): Endpoint[] {
    return this.all.flatMap(list => list.endpoints);
  }

  record(seed: Seed, endpoints: readonly Endpoint[], running: () => readonly KnownMember[], now: number): void {
    const list = this.lists.get(seed);
    if (list?.listsReplicas) list.checkDrops(running(), endpoints, now);
    list?.replace(endpoints, now);
  }

  listingOf(member: KnownMember): Listing {
    const having = this.all.filter(list => list.has(member.endpoint));
    if (having.length > 0) return having.some(list => list.listsReplicas) ? 'listed' : 'unknown';
    const lists = this.all.filter(list => list.listsReplicas);
    if (lists.length === 0 || lists.some(list => list.hasOmittedRunning)) return 'unknown';
    if (lists.some(list => list.droppedAt(member) <= list.confirmedUntil)) return 'dropped';
    return lists.some(list => list.droppedAt(member) < Infinity) ? 'omitted' : 'never listed';
  }

  private get all(): SeedList[] {
    return [...this.lists.values()];
  }
}

/** The answers for one seed. Its tables hold each `host:port`, and each host for the cluster workers on other ports. */
class SeedList {
  endpoints: readonly Endpoint[] = [];
  answeredAt = -Infinity;
  /** The omissions that began by this time are confirmed. */
  confirmedUntil = -Infinity;
  /** Never expires: in a partition, there may be no running member left to show it again. */
  hasOmittedRunning = false;
  /** False for a fixed seed, which has only ever had one address of each family. */
  listsReplicas = false;
  private listed = new Set<string>();
  private readonly dropped = new Map<string, number>();
  private longestAnswer = 0;
  /** The times of the latest answers since a dropped address last returned. */
  private steadyAnswers: number[] = [];

  has(endpoint: Endpoint): boolean {
    return this.listed.has(formatEndpoint(endpoint));
  }

  /** Infinity unless the member was dropped. */
  droppedAt({ endpoint, knownSince }: KnownMember): number {
    const times = namesOf(endpoint).map(name => this.dropped.get(name) ?? Infinity);
    return Math.min(...times.filter(time => time > knownSince));
  }

  checkDrops(running: readonly KnownMember[], answer: readonly Endpoint[], now: number): void {
    const listed = new Set(answer.map(formatEndpoint));
    this.hasOmittedRunning ||= running.some(({ endpoint, knownSince }) => {
      const droppedAt = this.droppedAt({ endpoint, knownSince });
      if (!listed.has(formatEndpoint(endpoint))) return now - droppedAt >= OUTLIVED_MS;
      // Two DNS caches may disagree about a new replica.
      return droppedAt < Infinity && droppedAt - knownSince > LISTING_LAG_MS;
    });
  }

  replace(endpoints: readonly Endpoint[], now: number): void {
    const listed = new Set(endpoints.flatMap(namesOf));
    this.confirmOmissions(endpoints, now);
    for (const name of listed) this.dropped.delete(name);
    for (const name of this.listed) if (!listed.has(name)) put(this.dropped, name, now, MAX_DROPPED);
    this.listsReplicas ||= hasSeveralOfOneFamily([...this.endpoints, ...endpoints]);
    this.listed = listed;
    this.endpoints = endpoints;
    this.answeredAt = now;
  }

  /** Samples all have the server's max length, and the addresses that they drop keep returning. */
  private confirmOmissions(answer: readonly Endpoint[], now: number): void {
    const hasReturned = answer.some(endpoint => this.dropped.has(formatEndpoint(endpoint)));
    if (hasReturned) this.steadyAnswers = [];
    else if (answer.length < this.longestAnswer) this.confirmedUntil = now;
    this.longestAnswer = Math.max(this.longestAnswer, answer.length);

    const { steadyAnswers } = this;
    if (now - (steadyAnswers.at(-1) ?? -Infinity) >= ANSWER_SPACING_MS) steadyAnswers.push(now);
    if (steadyAnswers.length < CONFIRMING_ANSWERS) return;
    const firstAt = steadyAnswers.shift()!;
    this.confirmedUntil = Math.max(this.confirmedUntil, firstAt);
  }
}

function namesOf(endpoint: Endpoint): string[] {
  return [formatEndpoint(endpoint), endpoint.address];
}

function hasSeveralOfOneFamily(endpoints: readonly Endpoint[]): boolean {
  const families = new Set(endpoints.map(({ address }) => address.includes(':')));
  return new Set(endpoints.map(formatEndpoint)).size > families.size;
}

import type { NodeId } from '../../../engine/index.js';
import type { AvoidedMember } from '../../monitoring/statistics/statistics-types.js';
import { blend, Candidate, type AttemptOutcome, SLACK_MS } from './candidate.js';
import type { MemberHealth } from './reachability.js';
import type { MemberIdentity } from '../../messaging/request-types.js';

/** Members that are expected to be within this factor of the quickest count as equally quick. */
const TOLERANCE = 2;

/** A member that always fails is tried again whenever its failure rate has decayed to a half. */
export const AVOIDED_FAILURES = 0.4;

/** Members that one choice compares. */
const SAMPLE_SIZE = 8;

/** The latency that another zone is assumed to have before anything is measured, ms. */
const INITIAL_LATENCY_MS = 100;

/** Later it is assumed to be within this factor of the best that the own zone has sustained. */
const REMOTE_RATIO = 1.5;

const LOCAL_GAIN = 1 / 16;
const REMOTE_GAIN = 1 / 4;

/** Open requests that a member of the own zone gets before it has shown that it answers as many in time. */
const INITIAL_CAPACITY = 128;

/** The candidates of the own zone, or those of all others. */
interface Pool {
  candidates: Candidate[];
  /** Where the next comparison starts, so that equal members take turns. */
  next: number;
}

/**
 * Spreads the requests for one name: to the member with the fewest open requests, weighted by latency and errors. Other
 * zones get requests only while the own zone does not keep up.
 */
export class Balancer {
  private readonly local: Pool;
  private readonly remote: Pool;
  private localMs = INITIAL_LATENCY_MS;
  private remoteMs = INITIAL_LATENCY_MS;
  private capacity = INITIAL_CAPACITY;

  /**
   * @param rotation differs between nodes, so that they do not all start with the same member.
   * @param known the measurements, which all balancers of one name share.
   * @param isSwamped whether a member has announced that it answers late.
   */
  constructor(
    private readonly zone: string,
    rotation: number,
    private readonly known = new WeakMap<MemberHealth, Candidate>(),
    private readonly isSwamped: (id: NodeId, now: number) => boolean,
  ) {
    this.local = { candidates: [], next: rotation };
    this.remote = { candidates: [], next: rotation };
  }

  get candidates(): Candidate[] {
    return [...this.local.candidates, ...this.remote.candidates];
  }

  /** Keeps the measurements of the members that stay. */
  setMembers(members: readonly MemberIdentity[], healthOf: (id: NodeId) => MemberHealth): void {
    const candidates = members.map(({ id, zone }) => {
      const health = healthOf(id);
      const create = (): Candidate => new Candidate(Object.freeze({ id, zone }), health, zone === this.zone);
      return this.known.getOrInsertComputed(health, create);
    });
    this.local.candidates = candidates.filter(({ isLocal }) => isLocal);
    this.remote.candidates = candidates.filter(({ isLocal }) => !isLocal);
  }

  /** Undefined if no member responds, other than the excluded ones. Suspects and swamped members come last. */
  choose(excluded: readonly NodeId[] | undefined, now: number): Candidate | undefined {
    return this.chooseZone(excluded, this.comesLast, now) ?? this.chooseZone(excluded, NONE, now);
  }

  /**
   * Replaces a chosen member that is full with one that would answer sooner. Without that comparison, a member that is
   * stuck, fails or never reports that it is full would get all the waiting requests.
   * @param share how many of those requests each full member would have to answer.
   */
  chooseInstead(chosen: Candidate, share: number, excluded: readonly NodeId[], now: number): Candidate | undefined {
    const floorMs = Math.min(chosen.measuredMs, INITIAL_LATENCY_MS);
    const waitMs = chosen.hopedMs(floorMs, now) * (1 + share / Math.max(1, chosen.open));
    const isSkipped: CandidateTest = other => {
      const otherMs = other.isLocal ? other.fearedMs(floorMs, now) : TOLERANCE * other.fearedMs(this.remoteMs, now);
      return otherMs > waitMs || (this.comesLast(other, now) && !this.comesLast(chosen, now));
    };
    return pick(this.local, excluded, isSkipped, now) ?? pick(this.remote, excluded, isSkipped, now);
  }

  /** The members that do not answer, or do much worse than another one of their zone. */
  *avoided(now: number): Iterable<[NodeId, AvoidedMember['reason']]> {
    const { candidates } = this;
    const best = new Map<string, { ms: number; failures: number }>();
    for (const [zone, all] of Map.groupBy(candidates, ({ member }) => member.zone)) {
      const ms = Math.min(...all.map(each => each.measuredMs));
      const failures = Math.min(...all.map(each => each.recentFailures(now)));
      best.set(zone, { ms, failures });
    }
    for (const candidate of candidates) {
      const { id, zone } = candidate.member;
      const { ms, failures } = best.get(zone)!;
      if (candidate.health.path !== 'responsive') yield [id, 'unreachable'];
      else if (candidate.recentFailures(now) > Math.max(AVOIDED_FAILURES, 2 * failures)) yield [id, 'failing'];
      else if (candidate.sustainedMs(now) > 2 * TOLERANCE * ms) yield [id, 'slow'];
    }
  }

  /** @param depth what `candidate.begin()` returned. */
  record(candidate: Candidate, outcome: AttemptOutcome, sentAt: number, depth: number, now: number): void {
    candidate.end(outcome, sentAt, depth, now);
    if (outcome !== 'replied' || this.remote.candidates.length === 0) return;
    const ms = now - sentAt + SLACK_MS;
    if (!candidate.isLocal) {
      this.remoteMs = blend(this.remoteMs, ms, REMOTE_GAIN);
      return;
    }
    this.localMs = blend(this.localMs, ms, LOCAL_GAIN);
    this.remoteMs = Math.min(this.remoteMs, REMOTE_RATIO * this.localMs);
    if (ms <= TOLERANCE * this.remoteMs) this.capacity = Math.max(this.capacity, 2 * depth);
  }

  private readonly comesLast: CandidateTest = ({ health, member }, now) =>
    health.isSuspect || this.isSwamped(member.id, now);

  private chooseZone(
    excluded: readonly NodeId[] | undefined,
    isSkipped: CandidateTest,
    now: number,
  ): Candidate | undefined {
    const { remoteMs } = this;
    const local = pick(this.local, excluded, isSkipped, now);
    if (this.remote.candidates.length === 0) return local;
    if (local === undefined) return pick(this.remote, excluded, isSkipped, now);
    const localMs = local.hopedMs(Math.min(this.localMs, remoteMs), now);
    // A burst is over before its latency shows.
    const isFull = local.open >= this.capacity;
    if (localMs <= TOLERANCE * remoteMs && !isFull) return local;
    const remote = pick(this.remote, excluded, isSkipped, now);
    if (remote === undefined) return local;
    const isQuicker = localMs > TOLERANCE * remote.expectedMs(remoteMs, now);
    return isQuicker || (isFull && remote.open < local.open) ? remote : local;
  }
}

type CandidateTest = (candidate: Candidate, now: number) => boolean;

const NONE: CandidateTest = () => false;

/** Reused between calls. */
const sample: number[] = [];

function pick(
  pool: Pool,
  excluded: readonly NodeId[] | undefined,
  isSkipped: CandidateTest,
  now: number,
): Candidate | undefined {
  const { candidates } = pool;
  let size = 0;
  let quickestMs = Infinity;
  for (let i = 0; i < candidates.length && size < SAMPLE_SIZE; i++) {
    const index = (pool.next + i) % candidates.length;
    const candidate = candidates[index]!;
    const { health, member, measuredMs } = candidate;
    if (health.path !== 'responsive' || isSkipped(candidate, now) || excluded?.includes(member.id)) continue;
    sample[size++] = index;
    quickestMs = Math.min(quickestMs, measuredMs);
  }
  if (size === 0) return undefined;
  if (quickestMs === Infinity) quickestMs = INITIAL_LATENCY_MS;
  let best = sample[0]!;
  let lowestCost = Infinity;
  const compared = size > 1 ? size : 0;
  for (let i = 0; i < compared; i++) {
    const candidate = candidates[sample[i]!]!;
    const weight = Math.max(1, candidate.expectedMs(quickestMs, now) / (TOLERANCE * quickestMs));
    // Quick errors keep a member's open requests low, which must not attract more.
    const cost = weight * (1 + candidate.health.open / candidate.successRate(now));
    if (cost >= lowestCost) continue;
    best = sample[i]!;
    lowestCost = cost;
  }
  pool.next = best + 1;
  return candidates[best];
}

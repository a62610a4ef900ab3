import { type Endpoint, formatEndpoint, sameEndpoint } from '../base/endpoint.js';
import type { Member } from '../base/member.js';
import type { NodeId } from '../base/node-id.js';
import { randomUint32, randomUnit } from '../base/random.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import type { Dialer } from '../crypto/handshake/handshakes.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { MemberTable } from './member-table.js';

/** How often seeds are dialled while the node has no peers, ms. Pending handshakes are unaffected. */
export const JOIN_RETRY_MS = 1_000;

/**
 * How often one seed is dialled while the node has peers, ms. Never stops: nothing else merges two parts of a cluster
 * that do not know each other.
 */
export const REJOIN_MS = 60_000;

/**
 * How often some node of the cluster dials a seed without a live member, and resolves the names again, ms. Finds a seed
 * that `SeedWatch` does not: one that has moved, or that the watchers do not list or cannot reach.
 */
export const VACANT_SEED_MS = 2_500;

/** Most seeds tried at once: a long list must not become a burst. */
export const SEEDS_AT_ONCE = 8;

interface Answer {
  readonly id: NodeId;
  readonly at: number;
}

/** Dials the seeds: often until one answers, and occasionally after that. */
export class Seeds {
  private endpoints: readonly Endpoint[] = [];
  private ourselves: { endpoint: Endpoint; until: number }[] = [];
  /** The seeds dialled in the last join attempt. */
  private asked: readonly Endpoint[] = [];
  private askedAt = -Infinity;
  /** Whether the list has been set. Before names resolve, the node may only have met other new nodes. */
  private isSet = false;
  /** Whether an address has been added since the last tick. */
  private hasNewAddress = false;
  /**
   * The node that last answered at each seed, which may be listed under another address of its host. Trusted only for
   * `REJOIN_MS`, because the node may move.
   */
  private readonly answeredBy = new Map<string, Answer>();
  private readonly dialled = new Set<string>();
  private readonly timer = new Timer(now => this.tick(now));

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly table: MemberTable,
    private readonly dialer: Dialer,
  ) {}

  /** Replaces the list; names were resolved anew. A new address is tried at once. */
  set(endpoints: readonly Endpoint[], now: number): void {
    const known = new Set(this.endpoints.map(formatEndpoint));
    const addresses = new Set(endpoints.map(formatEndpoint));
    this.endpoints = endpoints;
    if (!this.isSet && this.peers.size > 0) this.ask(now);
    this.isSet = true;
    for (const address of this.answeredBy.keys()) if (!addresses.has(address)) this.answeredBy.delete(address);
    for (const address of this.dialled) if (!addresses.has(address)) this.dialled.delete(address);
    this.hasNewAddress ||= [...addresses].some(address => !known.has(address));
    if (endpoints.length === 0) this.context.timers.cancel(this.timer);
    else if (this.hasNewAddress) this.context.timers.setEarlier(this.timer, now);
  }

  get count(): number {
    return this.endpoints.length;
  }

  /** The seeds, without this node's known addresses. */
  candidates(now: number): Endpoint[] {
    return this.others(now, this.endpoints);
  }

  lastAnswer(seed: Endpoint): Answer | undefined {
    return this.answeredBy.get(formatEndpoint(seed));
  }

  /** A node with peers dials only some of a long list. */
  wasDialled(seed: Endpoint): boolean {
    return this.dialled.has(formatEndpoint(seed));
  }

  /** The live members at a seed. After a crash and a restart, there are two for a while. */
  occupants(seed: Endpoint, now: number): Member[] {
    const answer = this.lastAnswer(seed);
    const listed = this.table.liveAt(seed.address, seed.port);
    const hasAnswered = answer !== undefined && now - answer.at < REJOIN_MS && this.table.isLive(answer.id);
    const occupants = hasAnswered ? new Set(listed).add(this.table.get(answer.id)!) : listed;
    return [...occupants].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  has(endpoint: Endpoint): boolean {
    return this.endpoints.some(seed => sameEndpoint(seed, endpoint));
  }

  /** Marks a seed as this node's own address. The mark expires, because reflected Hellos can fake it. */
  markSelf(endpoint: Endpoint, now: number): void {
    const others = this.ourselves.filter(known => !sameEndpoint(known.endpoint, endpoint) && known.until > now);
    this.ourselves = [...others.slice(-SEEDS_AT_ONCE), { endpoint, until: now + REJOIN_MS }];
  }

  answered(endpoint: Endpoint, id: NodeId, now: number): void {
    if (!this.has(endpoint)) return;
    this.answeredBy.set(formatEndpoint(endpoint), { id, at: now });
  }

  /** Schedules a dial if a member left or failed at a seed's address. */
  vacated(endpoint: Endpoint, now: number): void {
    if (!this.has(endpoint)) return;
    // A restarting node is back soon. The random delay spreads the members' dials over the whole interval.
    this.context.timers.setEarlier(this.timer, now + this.vacantPauseMs * randomUnit(this.context.options.random));
  }

  /** The last peer is gone: start over. */
  rejoin(now: number): void {
    if (this.endpoints.length > 0) this.context.timers.setEarlier(this.timer, now + JOIN_RETRY_MS);
  }

  /** Whether some seed is another node, or may turn out to be one when the names are resolved. */
  hasCandidates(now: number): boolean {
    return !this.isSet || this.candidates(now).length > 0;
  }

  /** Deadline for answers to the last join attempt; -Infinity once all dialled seeds have answered. */
  answersUntil(now: number): number {
    if (!this.isSet) return Infinity;
    const isOpen = this.others(now, this.asked).some(seed => !this.isPeer(seed) && !this.hasAnswered(seed));
    return isOpen ? this.askedAt + JOIN_RETRY_MS : -Infinity;
  }

  private tick(now: number): void {
    const { random } = this.context.options;
    const { hasNewAddress } = this;
    this.hasNewAddress = false;
    if (this.peers.size === 0) {
      this.ask(now);
      this.context.timers.set(this.timer, now + JOIN_RETRY_MS);
      return;
    }
    const unconnected = this.candidates(now).filter(seed => !this.isPeer(seed));
    const vacant = unconnected.filter(seed => this.occupants(seed, now).length === 0);
    const dialsVacant = vacant.length > 0 && (hasNewAddress || this.takesTurn());
    const wanted = dialsVacant ? vacant : unconnected.filter(seed => !vacant.includes(seed));
    if (wanted.length > 0) this.dial(now, wanted[randomUint32(random) % wanted.length]!);
    if (vacant.length > 0) this.context.events.push({ type: 'seed_vacant' });
    const chance = randomUnit(random);
    const pauseMs = vacant.length > 0 ? this.vacantPauseMs * (0.5 + chance) : REJOIN_MS * (0.9 + 0.2 * chance);
    this.context.timers.set(this.timer, now + pauseMs);
  }

  /** Dials up to `SEEDS_AT_ONCE` unconnected seeds. */
  private ask(now: number): void {
    const seeds = this.candidates(now).filter(seed => !this.isPeer(seed));
    const first = seeds.length > SEEDS_AT_ONCE ? randomUint32(this.context.options.random) % seeds.length : 0;
    const count = Math.min(seeds.length, SEEDS_AT_ONCE);
    this.asked = Array.from({ length: count }, (_, i) => seeds[(first + i) % seeds.length]!);
    this.askedAt = now;
    for (const seed of this.asked) this.dial(now, seed);
  }

  private dial(now: number, seed: Endpoint): void {
    this.dialled.add(formatEndpoint(seed));
    this.dialer.dial(now, seed);
  }

  /** Scales with the cluster size, so that members share the dials without coordination. */
  private get vacantPauseMs(): number {
    return Math.min(REJOIN_MS, VACANT_SEED_MS * (this.table.live.length + 1));
  }

  /** The pause has a max, so members of a large cluster skip turns instead. */
  private takesTurn(): boolean {
    const share = REJOIN_MS / (VACANT_SEED_MS * (this.table.live.length + 1));
    return share >= 1 || randomUnit(this.context.options.random) < share;
  }

  /** Filters out this node's known addresses. */
  private others(now: number, seeds: readonly Endpoint[]): Endpoint[] {
    const { bound, advertised } = this.context.options;
    const ourselves = this.ourselves.filter(own => own.until > now);
    return seeds.filter(seed => {
      // Without NAT hairpinning, dialling the advertised address would never reveal that it is this node's.
      const isOurs = [bound(), advertised].some(own => own !== undefined && sameEndpoint(own, seed));
      return !isOurs && !ourselves.some(own => sameEndpoint(own.endpoint, seed));
    });
  }

  /** Whether the seed has answered since the last join attempt. */
  private hasAnswered(seed: Endpoint): boolean {
    return (this.lastAnswer(seed)?.at ?? -Infinity) >= this.askedAt;
  }

  private isPeer(endpoint: Endpoint): boolean {
    return this.peers.at(endpoint).length > 0;
  }
}

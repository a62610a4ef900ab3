import { type Endpoint, sameEndpoint } from '../base/endpoint.js';
import type { NodeId } from '../base/node-id.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import type { Handshakes } from '../crypto/handshake/handshakes.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { MemberTable } from './member-table.js';
import type { Seeds } from './seeds.js';

/** Time between a watcher's Hellos to a missing seed, ms. Leaves most of a second for the handshake and the join. */
export const WATCH_MS = 300;

/** Members that watch a vacant or suspect seed. The second covers a lost Hello, and the time to detect a crash. */
export const WATCHERS = 2;

/**
 * Longer lists of seeds are not watched. They usually name every instance, so a restarted one has others to dial, and
 * the cost would grow with the cluster.
 */
export const MAX_WATCHED_SEEDS = 4;

/** A seed that may have restarted, and the member that may still be there. */
interface MissingSeed {
  readonly endpoint: Endpoint;
  readonly occupant: NodeId | undefined;
}

/** Finds a restarted seed at a fixed cost. See "Restarted seeds" in docs/internals/protocol/membership.md. */
export class SeedWatch {
  private nextAt = -Infinity;
  private readonly timer = new Timer(now => this.tick(now));

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly table: MemberTable,
    private readonly seeds: Seeds,
    private readonly handshakes: Pick<Handshakes, 'initiator'>,
    private readonly readiness: { readonly wasEverReady: boolean },
  ) {}

  /** A seed may have gone missing, or this node may have become a watcher. */
  check(now: number): void {
    const hasLostContact = this.table.live.length === 0 && this.table.tombstoneCount > 0;
    // Other nodes that have not joined cannot share the work, so all of them would watch.
    if (!this.readiness.wasEverReady && !hasLostContact) return;
    if (this.seeds.count === 0 || this.seeds.count > MAX_WATCHED_SEEDS) return;
    this.context.timers.setEarlier(this.timer, Math.max(now, this.nextAt));
  }

  private tick(now: number): void {
    const missing = this.seeds
      .candidates(now)
      .flatMap(seed => this.overdueNeighbourAt(seed) ?? this.vacancyAt(seed, now) ?? []);
    if (missing.length === 0) return;
    for (const { endpoint, occupant } of missing) this.handshakes.initiator.hail(now, endpoint, occupant);
    this.nextAt = now + WATCH_MS;
    this.check(now);
  }

  private overdueNeighbourAt(seed: Endpoint): MissingSeed | undefined {
    const answer = this.seeds.lastAnswer(seed);
    for (const peer of this.peers.links) {
      if (!peer.isOverdue || !(peer.roles.isRingFeed || peer.roles.isRingSubscriber)) continue;
      const addresses = [peer.endpoint, this.table.get(peer.id)?.endpoint ?? peer.endpoint];
      const isAtSeed = answer?.id === peer.id || addresses.some(address => sameEndpoint(address, seed));
      const hasAnswered = answer !== undefined && answer.at >= peer.heartbeat.firstPingAt;
      if (isAtSeed && !hasAnswered) return { endpoint: seed, occupant: peer.id };
    }
    return undefined;
  }

  private vacancyAt(seed: Endpoint, now: number): MissingSeed | undefined {
    // Suspects keep their rank. Otherwise congestion would appoint more watchers.
    if (this.table.positionAfter(this.context.options.id) >= WATCHERS) return undefined;
    const occupants = this.seeds.occupants(seed, now);
    const answeredAt = this.seeds.lastAnswer(seed)?.at ?? -Infinity;
    if (occupants.some(member => member.state === 'up' || answeredAt >= member.changedAt)) return undefined;
    return { endpoint: seed, occupant: occupants[0]?.id };
  }
}

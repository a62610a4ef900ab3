import type { GwyhEngine } from '../../engine/index.js';
import { SILENCE_MS } from '../warnings/connection-warnings.js';

/** How long a request waits for a member or a name that may just have been announced. */
export const PROPAGATION_MS = 250;

/** After this time a node takes its member list for complete, even if it is empty or still growing. */
const JOIN_MS = 5_000;

/** Tells requests whether the member list is still incomplete. Times are monotonic ms. */
export class JoinProgress {
  private readyAt = Infinity;
  private joinedAt = Infinity;
  private syncUntil = -Infinity;
  private comparedAt = -Infinity;

  constructor(
    private readonly engine: GwyhEngine,
    private readonly startedAt: number,
  ) {}

  ready(now: number): void {
    this.readyAt = now;
    this.syncUntil = now + JOIN_MS;
    this.joinedAt = now + PROPAGATION_MS;
  }

  memberChanged(now: number): void {
    // The member list arrives in pages, some of them after the node is ready.
    if (now >= this.readyAt && now < this.joinedAt)
      this.joinedAt = Math.min(now + PROPAGATION_MS, this.readyAt + JOIN_MS);
  }

  isJoining(now: number): boolean {
    return now < this.joinedAt && this.engine.expectsPeers(now);
  }

  /** Whether a joining node had been without any member for too long at that time. */
  hasFailed(at: number): boolean {
    return at - this.startedAt >= SILENCE_MS && this.engine.members.length === 0;
  }

  /** Speeds up `knowsAllMembers`. The caller drains the engine. */
  compareMembers(now: number): void {
    if (now >= this.syncUntil || this.isJoining(now) || now - this.comparedAt < PROPAGATION_MS) return;
    this.comparedAt = now;
    this.engine.compareMembers(now);
  }

  /** A cluster's first node never joins, and must not wait forever. */
  knowsAllMembers(now: number): boolean {
    if (this.isJoining(now)) return this.engine.members.length === 0 && now - this.startedAt >= JOIN_MS;
    // If a datagram of the first sync is lost, the member list arrives up to half a second later.
    if (now < this.syncUntil && this.engine.areMembersInSync) this.syncUntil = -Infinity;
    return now >= this.syncUntil;
  }
}

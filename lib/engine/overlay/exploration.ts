import type { Endpoint } from '../base/endpoint.js';
import type { Member } from '../base/member.js';
import type { NodeId } from '../base/node-id.js';
import { randomUint32 } from '../base/random.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import type { DialResult } from '../crypto/handshake/handshake-events.js';
import type { MemberTable } from '../membership/member-table.js';
import type { PeerTable } from '../peers/peer-table.js';

/** Initial probe interval, ms. Shorter intervals load a starting cluster with handshakes. */
export const QUICK_PROBE_MS = 500;

/** Probes before the interval starts to grow by `PROBE_BACKOFF`. With fewer, near members are found late. */
export const QUICK_PROBES = 32;
const PROBE_BACKOFF = 1.2;

/** Max probe interval, ms. Trades idle handshakes against noticing network changes. */
export const SLOW_PROBE_MS = 120_000;

/** Max concurrent probes. Bounds the Hellos of a node whose probes are lost. */
export const MAX_PROBES = 4;

/** Probing pauses at this many peers without a link role, so that sessions do not accumulate. */
export const MAX_UNUSED_PEERS = 32;

/** Round trip of near feeds at which fast probing stops, ms. Keeps nodes from exploring within one site. */
export const NEAR_ENOUGH_MS = 2;

/** A member that was measured, or did not answer, is not probed again for this long, ms. */
export const REMEASURE_MS = 600_000;

/** Covers the 15 s dial timeout plus a heartbeat and its retries. */
const PROBE_TIMEOUT_MS = 20_000;

/**
 * Discovers near members by opening sessions to random ones. The first heartbeats give both sides the round trip, and
 * the unused session then expires. Probes quickly at startup and whenever the cluster has doubled, otherwise slowly.
 */
export class Exploration {
  private readonly inFlight = new Map<NodeId, number>();
  private readonly timer = new Timer(now => this.tick(now));
  private intervalMs = QUICK_PROBE_MS;
  private quickProbes = 0;
  private sizeAtStart = 1;

  /**
   * @param isNearEnough whether all near feeds are on the same host or within `NEAR_ENOUGH_MS`.
   * @param isZoneNear whether the members of this node's zone are presumed near.
   * @param ticked to be called after each probe: what was measured since may change the choice.
   */
  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly table: MemberTable,
    private readonly dial: (to: Endpoint, now: number, expected: NodeId) => DialResult,
    private readonly isNearEnough: () => boolean,
    private readonly isZoneNear: () => boolean,
    private readonly ticked: (now: number) => void,
  ) {}

  feedsChosen(now: number): void {
    if (this.table.live.length >= 2 * this.sizeAtStart) {
      this.sizeAtStart = this.table.live.length;
      this.intervalMs = QUICK_PROBE_MS;
      this.quickProbes = 0;
    }
    const { timers } = this.context;
    if (!this.isNearEnough()) timers.setEarlier(this.timer, now + this.context.jittered(this.intervalMs));
    else if (!this.timer.isSet) timers.set(this.timer, now + this.context.jittered(SLOW_PROBE_MS));
  }

  /** The round trip of a member was measured, by a probe of ours or otherwise. */
  measured(id: NodeId): void {
    this.inFlight.delete(id);
  }

  /** Handles a failed dial. Returns whether it was a probe, which is no evidence that the member has failed. */
  failed(id: NodeId, now: number): boolean {
    const member = this.table.get(id);
    if (!this.inFlight.delete(id) || member === undefined) return false;
    member.remember({ measuredAt: now });
    return true;
  }

  private tick(now: number): void {
    // Waits for the CPU make every feed look distant, and a probe would only measure them again.
    const isPaused = this.context.overload.isBehind(now);
    if (!isPaused && this.mayProbe(now)) this.probe(now);
    const isHurried = !this.isNearEnough();
    if (isHurried && !isPaused && ++this.quickProbes >= QUICK_PROBES) {
      this.intervalMs = Math.min(this.intervalMs * PROBE_BACKOFF, SLOW_PROBE_MS);
    }
    this.context.timers.set(this.timer, now + this.context.jittered(isHurried ? this.intervalMs : SLOW_PROBE_MS));
    this.ticked(now);
  }

  private mayProbe(now: number): boolean {
    for (const [id, until] of this.inFlight) if (until <= now) this.inFlight.delete(id);
    return this.inFlight.size < MAX_PROBES && this.peers.size - this.peers.links.length < MAX_UNUSED_PEERS;
  }

  private probe(now: number): void {
    const member = this.pick(now);
    if (member === undefined) return;
    const result = this.dial(member.endpoint, now, member.id);
    if (result === 'started') this.inFlight.set(member.id, now + PROBE_TIMEOUT_MS);
  }

  /**
   * Picks a member, scanning from a random ring position. Fast probing prefers unmeasured members, first in the local
   * zone if that is near. Slow probing takes any, because round trips change.
   */
  private pick(now: number): Member | undefined {
    const { live } = this.table;
    if (live.length === 0) return undefined;
    const { zone, random } = this.context.options;
    const isQuick = this.intervalMs < SLOW_PROBE_MS;
    const prefersZone = this.isZoneNear();
    const first = randomUint32(random) % live.length;
    let second: Member | undefined;
    let third: Member | undefined;
    for (let i = 0; i < live.length; i++) {
      const member = live[(first + i) % live.length]!;
      const { measuredAt, avoidUntil } = member.history;
      const isKnown = now < measuredAt + REMEASURE_MS || this.peers.get(member.id) !== undefined;
      if (isKnown || avoidUntil > now || this.inFlight.has(member.id)) continue;
      if (!isQuick) return member;
      if (member.roundTripMs !== undefined) third ??= member;
      else if (!prefersZone || member.zone === zone) return member;
      else second ??= member;
    }
    return second ?? third;
  }
}

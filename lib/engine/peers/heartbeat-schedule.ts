import type { NodeId } from '../base/node-id.js';
import { randomUnit } from '../base/random.js';
import type { EngineOptions } from '../context/engine-options.js';
import type { Peer } from './peer.js';

/** Intervals between two exchanges with either ring neighbour. Trades idle CPU time for detection time. */
export const RING_RATIO = 0.5;

/**
 * How much longer the initiator of an exchange on the ring waits, in intervals, with 50 % jitter. The peer then goes
 * first, so both sides measure the round trip. Must cover late timers; higher values delay failure detection.
 */
export const RING_TURN_RATIO = 0.05;

/** Loss upsets the alternation, so for this many intervals after one, each neighbour is checked as if it were alone. */
export const LOSSY_INTERVALS = 20;

/** Intervals between two exchanges on any of the other links. Failure detection does not depend on them. */
export const OTHER_INTERVALS = 2;

/** Max intervals between exchanges on one of them. With `TURN_RATIO` and jitter, below a NAT's timeout of 30 s. */
export const LINK_INTERVALS = 12;

/** Their relative jitter, in both directions, and the factor by which the initiator waits longer. */
export const HEARTBEAT_JITTER = 0.1;
export const TURN_RATIO = 1.3;

/** One on either side. */
const RING_NEIGHBOURS = 2;

/**
 * Times the regular heartbeats. A node alternates evenly between its two ring neighbours, so that one of them is always
 * about to check it. Independent timers would need twice the exchanges to detect a crash as soon.
 */
export class HeartbeatSchedule {
  /** The last exchange with a ring neighbour. */
  private neighbour: NodeId | undefined;
  private exchangedAt = -Infinity;
  private lossyUntil = -Infinity;

  constructor(
    private readonly options: Pick<EngineOptions, 'heartbeat' | 'random'>,
    private readonly links: readonly Peer[],
  ) {}

  /** Records an exchange that the peer began, and returns when this node begins the next. */
  afterAnswering(peer: Peer, now: number): number {
    return now + (isOnRing(peer) ? this.ringMs(peer, now, 0.5) : this.otherMs());
  }

  /** Records an exchange that this node began, and returns when it begins the next unless the peer does. */
  afterSending(peer: Peer, now: number): number {
    if (!isOnRing(peer)) return now + TURN_RATIO * this.otherMs();
    const turnMs = this.varied(RING_TURN_RATIO * this.options.heartbeat.intervalMs, 0.5);
    return now + this.ringMs(peer, now, 0) + turnMs + Math.min(peer.roundTrip.smoothedMs ?? 0, 2 * turnMs);
  }

  recordLoss(now: number): void {
    this.lossyUntil = now + LOSSY_INTERVALS * this.options.heartbeat.intervalMs;
  }

  /** @param gain how far an exchange that came late moves back to the middle between two with the other neighbour. */
  private ringMs({ id }: Peer, now: number, gain: number): number {
    const stepMs = RING_RATIO * this.options.heartbeat.intervalMs;
    const alternates = this.neighbour !== undefined && this.neighbour !== id && now >= this.lossyUntil;
    const lateMs = Math.min(Math.max(0, now - this.exchangedAt - stepMs), stepMs);
    this.neighbour = id;
    this.exchangedAt = now;
    return alternates ? RING_NEIGHBOURS * stepMs - gain * lateMs : stepMs;
  }

  private otherMs(): number {
    const intervals = Math.min(OTHER_INTERVALS * Math.max(1, this.links.length - RING_NEIGHBOURS), LINK_INTERVALS);
    return this.varied(intervals * this.options.heartbeat.intervalMs, HEARTBEAT_JITTER);
  }

  private varied(ms: number, jitter: number): number {
    return ms * (1 - jitter + 2 * jitter * randomUnit(this.options.random));
  }
}

function isOnRing({ roles }: Peer): boolean {
  return roles.isRingFeed || roles.isRingSubscriber;
}

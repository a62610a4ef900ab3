import { type RandomFill, randomUint32 } from '../base/random.js';
import type { Session } from '../crypto/session.js';

/** Max outstanding heartbeats. Must cover one round trip, or a slow peer's replies never match. */
export const MAX_UNANSWERED = 32;

/** The heartbeat exchange with one peer. Only `Heartbeats` writes it. Times are monotonic ms. */
export class HeartbeatState {
  readonly unanswered = new UnansweredHeartbeats();
  sentAt = -Infinity;
  nextAt = -Infinity;
  isAnswered = true;
  /** Heartbeats sent since the last packet from the peer, and when the first of them was sent. */
  pings = 0;
  firstPingAt = -Infinity;
  /** When to report that silence. Infinity once it is reported. */
  overdueAt = Infinity;
  /** Smoothed ratio of answered heartbeats. Starts at that of a link with about 20 % loss. */
  answerRate = 0.6;
  /** The packet whose roles were applied last, so that a reordered one cannot undo them. */
  rolesSession: Session | undefined;
  rolesCounter = -1;

  /** @param linkedUntil when the peer was last a link. The idle timeout counts from then. */
  constructor(public linkedUntil: number) {}
}

/** Heartbeats since the peer's last reply. A reply to any counts, as the round trip may exceed the retry interval. */
export class UnansweredHeartbeats {
  /** Token of the first; those that follow count up. */
  private token = 0;
  private readonly sentAt: number[] = [];

  get count(): number {
    return this.sentAt.length;
  }

  /** Records a heartbeat and returns its token. */
  add(random: RandomFill, now: number): number {
    if (this.count === 0) this.token = randomUint32(random);
    if (this.sentAt.push(now) > MAX_UNANSWERED) {
      this.sentAt.shift();
      this.token = (this.token + 1) >>> 0;
    }
    return this.latest;
  }

  /** Token of the last one. */
  get latest(): number {
    return (this.token + this.count - 1) >>> 0;
  }

  /** Index of the heartbeat with this token, or -1. */
  find(token: number): number {
    const place = (token - this.token) >>> 0;
    return place < this.count ? place : -1;
  }

  /** When it left, monotonic ms. */
  sentAtOf(place: number): number {
    return this.sentAt[place]!;
  }

  /** Call on a reply, or when the roles change and earlier heartbeats become outdated. */
  clear(): void {
    this.sentAt.length = 0;
  }
}

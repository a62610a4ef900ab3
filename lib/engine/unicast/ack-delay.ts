import type { AckMode } from '../wire/unicast-frames.js';

/**
 * How long an ack waits for data to share its datagram, ms. At a low rate, an ack for each message would double the
 * packets. But the longer it may wait, the later a lost last packet is noticed.
 */
export const ACK_DELAY_MS: Readonly<Record<AckMode, number>> = {
  /** Lets the handlers go first. A host that knows when they have run sends the ack then. */
  prompt: 0.25,
  normal: 10,
  /** A lost last packet costs as much as in TCP. */
  delayed: 200,
  /** For a message that nobody waits for. */
  deferred: 1_000,
};

/** Acks may wait longer than normal only while less than this is in flight. */
export const DELAYED_ACK_BYTES = 16_384;

/** The modes that a message can ask for. Which frames are prompt is decided separately. */
export type AckDelay = Exclude<AckMode, 'prompt'>;

export function isDelayed(mode: AckMode): boolean {
  return mode === 'delayed' || mode === 'deferred';
}

/** How long a member may hold back its acks. The strictest unacknowledged message decides. Times are monotonic ms. */
export class AckAllowance {
  mode: AckDelay = 'normal';
  private deferredUntil = -Infinity;
  /** The stream offsets at which the last normal and the last delayed message end. */
  private normalUntil = 0;
  private delayedUntil = 0;

  /** Call before a message that finds nothing in flight. */
  restart(wanted: AckDelay, now: number): void {
    this.normalUntil = 0;
    this.delayedUntil = 0;
    this.request(wanted, 0, now);
  }

  /** Call before any other message. Returns whether acks are now due sooner. */
  request(wanted: AckDelay, acked: number, now: number): boolean {
    const before = this.mode;
    if (acked < this.normalUntil) this.mode = 'normal';
    else if (acked < this.delayedUntil && wanted === 'deferred') this.mode = 'delayed';
    else this.mode = wanted;
    const isStricter = ACK_DELAY_MS[this.mode] < ACK_DELAY_MS[before];
    if (isStricter && before === 'deferred') this.deferredUntil = now;
    return isStricter;
  }

  /** A message that asked for this mode ends at the offset. */
  record(wanted: AckDelay, end: number): void {
    if (wanted === 'normal') this.normalUntil = Math.max(this.normalUntil, end);
    else if (wanted === 'delayed') this.delayedUntil = end;
  }

  /** A frame was lost, so acks are normal until everything up to the offset has arrived. */
  revoke(sent: number, now: number): void {
    if (this.mode === 'deferred') this.deferredUntil = now;
    this.mode = 'normal';
    this.record('normal', sent);
  }

  /** Moves the start of a silence past the time for which the member was allowed to defer its ack. */
  skipDeferral(silentSince: number, now: number): number {
    if (this.mode !== 'deferred') return Math.max(silentSince, this.deferredUntil);
    return Math.min(now, silentSince + ACK_DELAY_MS.deferred);
  }

  /** How much longer than normal the ack of the oldest frame may still take, ms. */
  remainingMs(oldestSentAt: number, now: number): number {
    if (this.mode === 'normal') return 0;
    const since = Math.max(oldestSentAt, this.deferredUntil);
    return Math.max(0, since + 1.1 * ACK_DELAY_MS[this.mode] - now);
  }
}

import type { GwyhEngine } from '../../../engine/index.js';
import type { Audience } from './audiences.js';

/** Up to this many listeners, an emitter sends the copies at any rate. */
export const MANY_LISTENERS = 64;

/**
 * What an emitter uploads in one second to a larger audience that is half of the cluster. This fits 10 Mbit/s. It grows
 * with the bystanders that each copy spares, up to about a quarter of a gigabit link.
 */
const ALLOWANCE_BYTES = 1_048_576;
const MAX_ALLOWANCE_BYTES = 33_554_432;
const SECOND_MS = 1_000;

/** The allowance on a link that copies have filled. It holds for periods of this many ms. */
const THIN_LINK_BYTES = 131_072;
const THIN_LINK_MS = 600_000;

/** Stands for a copy's headers, its ack, and the CPU time of a datagram. */
const COPY_OVERHEAD_BYTES = 256;

/** Gossip goes on for this long after the allowance was last exceeded, ms. Each change of way costs a fence. */
const GOSSIP_MS = 5_000;

/**
 * Weighs what an event for many listeners costs its emitter against what it would cost the cluster. Gossip floods a rare
 * event, so every member gets several copies, while the emitter hardly notices one copy for each listener. A busy
 * stream is the opposite: it has a broadcast tree, and its copies would fill the emitter's link.
 */
export class CopyAllowance {
  private secondAt = -Infinity;
  /** The copies of this second: their bytes, and their share of the allowance. */
  private bytes = 0;
  private share = 0;
  private gossipUntil = -Infinity;
  /** Set while the link counts as thin: when this period began, and what copies would have cost since. */
  private thin: { readonly since: number; bytes: number } | undefined;

  constructor(private readonly engine: Pick<GwyhEngine, 'unicast'>) {}

  /** Counts an event for more than `MANY_LISTENERS`, and returns whether the emitter should send each listener a copy. */
  admits(audience: Audience, payloadBytes: number, now: number): boolean {
    if (now - this.secondAt >= SECOND_MS) this.beginSecond(audience, now);
    const bytes = audience.size * (payloadBytes + COPY_OVERHEAD_BYTES);
    const share = bytes / this.allowanceFor(audience);
    this.bytes += bytes;
    // One large event says nothing about the next.
    if (share > 1) return false;
    this.share += share;
    if (this.share > 1) this.gossipUntil = now + GOSSIP_MS;
    return now >= this.gossipUntil;
  }

  private beginSecond(audience: Audience, now: number): void {
    this.reviewLink(audience, now);
    this.secondAt = now;
    this.bytes = 0;
    this.share = 0;
  }

  private reviewLink(audience: Audience, now: number): void {
    const { thin } = this;
    if (thin === undefined) {
      if (this.bytes > THIN_LINK_BYTES && this.isLinkFull(audience, now)) this.thin = { since: now, bytes: 0 };
      return;
    }
    thin.bytes += this.bytes;
    if (now - thin.since < THIN_LINK_MS) return;
    // The average decides, since one rare event for a large service exceeds the allowance of its second.
    const bytesPerSecond = (thin.bytes * SECOND_MS) / (now - thin.since);
    this.thin = bytesPerSecond > THIN_LINK_BYTES ? { since: now, bytes: 0 } : undefined;
  }

  private allowanceFor({ size, spared }: Audience): number {
    if (this.thin !== undefined) return THIN_LINK_BYTES;
    return Math.min(MAX_ALLOWANCE_BYTES, (ALLOWANCE_BYTES * spared) / size);
  }

  /** A few congested paths are those listeners' own, and gossip would only add to them. */
  private isLinkFull({ listeners, size }: Audience, now: number): boolean {
    const congested = listeners.filter(({ member }) => this.engine.unicast.isCongested(member.id, now));
    return congested.length > size / 4;
  }
}

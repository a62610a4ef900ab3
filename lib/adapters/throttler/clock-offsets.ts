import { LRUCache } from 'lru-cache';
import type { NodeId } from '../../index.js';

const MAX_REPLICAS = 1_000;

/** The share by which a replica's clock may run slower than this one. */
const MAX_DRIFT = 0.01;

/**
 * Estimates how far this node's clock is ahead of each replica's, from the quickest of its recent messages.
 * Without that, hits that were held up by a pause or a partition would count as new, and block a caller who kept the limit.
 */
export class ClockOffsets {
  private readonly estimates = new LRUCache<NodeId, { offset: number; at: number }>({ max: MAX_REPLICAS });

  /** Takes the times of a message, and returns the milliseconds to add to its sender's times. */
  measure(replica: NodeId, sentAt: number, now: number): number {
    const last = this.estimates.get(replica);
    const offset = Math.min(now - sentAt, last ? last.offset + (now - last.at) * MAX_DRIFT : Infinity);
    this.estimates.set(replica, { offset, at: now });
    return Math.floor(offset);
  }
}

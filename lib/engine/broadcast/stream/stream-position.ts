import type { NodeId } from '../../base/node-id.js';

/**
 * How far an origin's stream is known to go. It is small, and outlives the stream's other state, so that a node that
 * was cut off for hours can still learn what it missed.
 *
 * Each time is an upper bound: the sequence was emitted then or earlier. Times are monotonic ms.
 */
export class StreamPosition {
  /** Highest sequence that arrived here, or that a link reported. */
  highest = 0;
  highestAt = -Infinity;
  /** Highest sequence that has left the local repair cache. */
  evicted = 0;
  evictedAt = -Infinity;
  /** Highest sequence that has left the repair cache of any node. */
  expired = 0;
  /** Highest sequence known to precede this node's join; all later ones are expected. Undefined until known. */
  baseline: number | undefined;
  baselineAt = Infinity;
  /** False while the baseline is only a lower bound that another link may raise. */
  isBaselineExact = false;
  private maxBaseline = Infinity;
  /** Whether positions were kept from the first segment on. If not, an old event may look like a missed one. */
  isTracked = false;
  /** Sequences up to here were delivered or reported before the stream's dedupe window was released. */
  retired = 0;
  /** When the origin was last seen to be a member, or to have a stream here. Infinity while it still is. */
  presentAt = -Infinity;
  /** Whether it is in the table's list of changes. */
  isChanged = false;
  /** What `highest` was when the position was last queued for the links. */
  reported = 0;

  constructor(
    readonly id: NodeId,
    readonly boot: number,
  ) {}

  advance(sequence: number, at: number): void {
    if (sequence < this.highest || (sequence === this.highest && at >= this.highestAt)) return;
    this.highest = sequence;
    this.highestAt = at;
  }

  /** @param at when the segment entered the cache. */
  evict(sequence: number, at: number): void {
    if (sequence <= this.evicted) return;
    this.evicted = sequence;
    this.evictedAt = at;
    this.expire(sequence);
  }

  markTracked(): void {
    this.isTracked = true;
  }

  expire(sequence: number): void {
    if (sequence > this.expired) this.expired = sequence;
  }

  /** Later sequences are expected, even if they precede the join. */
  limitBaseline(sequence: number): void {
    this.maxBaseline = Math.min(this.maxBaseline, sequence);
    this.baseline &&= Math.min(this.baseline, sequence);
  }

  /** Returns whether the baseline rose. */
  raiseBaseline(sequence: number, isExact: boolean, at: number): boolean {
    this.isBaselineExact ||= isExact;
    sequence = Math.min(sequence, this.maxBaseline);
    if (this.baseline !== undefined && sequence <= this.baseline) return false;
    this.baseline = sequence;
    this.baselineAt = at;
    return true;
  }

  /** The highest sequence known to have been emitted by that time; 0 if none is. */
  emittedBy(time: number): number {
    if (this.highestAt <= time) return this.highest;
    return Math.max(this.evictedAt <= time ? this.evicted : 0, this.baselineAt <= time ? this.baseline! : 0);
  }
}

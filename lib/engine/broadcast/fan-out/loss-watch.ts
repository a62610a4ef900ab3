import type { EngineContext } from '../../context/engine-context.js';
import type { Peer } from '../../peers/peer.js';

/** One loss is forgiven in so many datagrams. Each delays an event until the next one, or until a heartbeat. */
const DATAGRAMS_PER_LOSS = 200;

/** The network counts as lossy for this long after more than that, ms. */
const LOSSY_MS = 60_000;

/** A gap after a longer silence may stem from loss that has long ended, ms. */
const MAX_SILENCE_MS = 10_000;

/** A datagram that was only overtaken comes within this time, ms. */
const REORDERING_MS = 20;

/** Whether this node loses too much to do without relays. See "Fan-out" in docs/internals/protocol/broadcast.md. */
export class LossWatch {
  lossyUntil = -Infinity;
  /** The losses that are not forgiven yet, and those since the last review. */
  private losses = 0;
  private newLosses = 0;
  /** When the first of the new ones showed. */
  private gapAt = -Infinity;
  private receivedAtReview = 0;

  constructor(private readonly context: EngineContext) {}

  /** Call before a datagram out of sequence is recorded. It has `skipped` so many counters, or -1 if it fills a gap. */
  recordGap({ lastReceivedAt }: Peer, skipped: number, now: number): void {
    if (this.newLosses <= 0) this.gapAt = now;
    // A swamped node overflows its own socket, and further copies would only add to that.
    if (lastReceivedAt > Math.max(this.context.ownDelay.swampedAt, now - MAX_SILENCE_MS)) this.newLosses += skipped;
  }

  /** A path brings no datagrams at all, and so shows no gap. */
  recordCut(now: number): void {
    this.lossyUntil = now + LOSSY_MS;
  }

  review(now: number): void {
    if (now - this.gapAt < REORDERING_MS) return;
    const { datagramsReceived } = this.context.counters;
    const forgiven = (datagramsReceived - this.receivedAtReview) / DATAGRAMS_PER_LOSS;
    const losses = Math.max(0, this.losses - forgiven) + this.newLosses;
    if (losses > 1) this.lossyUntil = now + LOSSY_MS;
    this.losses = Math.min(1, losses);
    this.newLosses = 0;
    this.receivedAtReview = datagramsReceived;
  }
}

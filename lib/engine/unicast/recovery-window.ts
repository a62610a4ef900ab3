import type { Flow } from '../congestion/flow.js';
import { marginOf } from './path-delay.js';

/** The link's congestion controller lets about this many frames pass at once, whatever its rate. */
const MAX_FRAMES = 16;

/** A link counts as paced for this long after it has last held data back, ms. */
const PACED_MS = 2_000;

/** Whether a stream on this link has to slow down by itself when its acks suggest congestion. */
export function needsRecoveryWindow({ limitedAt, path }: Flow, now: number): boolean {
  // A stream that its link has had to pace is not light. The link's controller copes better with random loss.
  if (now - limitedAt < PACED_MS) return false;
  // Acks cannot tell a lost ack or a stall from a queue, but the link's reports can.
  if (path.isFree(now)) return false;
  return !path.hasRecentStall(now) || path.queueMs > marginOf(path.shortestRoundTripMs);
}

/**
 * Limits the frames in flight of a light stream after a loss to congestion, as in RFC 5681. Such a stream stays within
 * the burst allowance of its link, so without this limit many of them would fill a shared link with retransmissions.
 */
export class RecoveryWindow {
  /** Infinity while there is no limit. */
  frames = Infinity;
  /** Losses up to this frame belong to the last reduction. */
  private reducedUntil = 0;

  /** @param lastNumber the newest frame that has been sent. */
  reduce(lostNumber: number, lastNumber: number, framesInFlight: number): void {
    if (lostNumber <= this.reducedUntil || framesInFlight > MAX_FRAMES) return;
    this.reducedUntil = lastNumber;
    this.frames = Math.max(1, Math.min(this.frames, framesInFlight) / 2);
  }

  /** Grows by one frame in each round trip. */
  acknowledge(): void {
    this.frames += 1 / this.frames;
    if (this.frames > MAX_FRAMES) this.frames = Infinity;
  }
}

import type { ArrivalTimes } from './arrival-times.js';

/** The state of one stream's broadcast tree. Only `BroadcastTree` assigns to it. */
export class RoutingState {
  /** Until then the stream counts as filling the way to this node. */
  saturatedUntil = 0;
  /** Like `saturatedUntil`, for large messages, whose sources are not pruned. */
  backloggedUntil = 0;
  /** Whether either side of any link has requested a forwarding mode. Until then the stream floods. */
  hasModes = false;
  /** How busy the stream is: a leaky bucket of segments. */
  heat = 0;
  /** Smoothed time between messages, ms. */
  intervalMs = Infinity;
  /** Until when a burst counts as arriving straight from a nearby origin. */
  directUntil = -Infinity;
  /** An announced sequence that this burst has yet to bring, and since when. */
  awaited = 0;
  awaitedSince = -Infinity;
  /** Highest sequence in any IHAVE received. */
  highestIhave = 0;
  /** Exists only while the stream is busy. */
  arrivalTimes: ArrivalTimes | undefined;
  /** How many segments had been timed at the last choice of eager peers, and how many choices were made. */
  timedAtChoice = 0;
  choices = 0;
  /** Consecutive segments that arrived only as retransmissions. */
  starved = 0;
  /** Smoothed ratio of such segments. */
  repairedRatio = 0;

  modeRequested(): void {
    this.hasModes = true;
  }

  /** Returns to flooding. Keeps the measurements of the stream itself. */
  resetTree(): void {
    this.hasModes = false;
    this.arrivalTimes = undefined;
    this.timedAtChoice = 0;
    this.choices = 0;
    this.starved = 0;
  }
}

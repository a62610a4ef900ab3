import { IDLE_PEER_MS } from '../../../engine/index.js';

/** At this many ms between events, the copies with their acks and polls take as many datagrams as gossip. */
const BREAK_EVEN_MS = 4_000;

/** Events within this many ms count as one, so that a rare burst opens no sessions. */
const BURST_MS = 250;

/** A longer pause costs no more, unless the sessions expire, ms. */
const MAX_PAUSE_MS = 12_000;

/** A lane is busy from this many events ahead of the break-even rate, until it has no lead left. */
const BUSY_LEAD = 6;
const MAX_LEAD = 12;

/** Tells whether a lane's events are frequent enough to pay for a session with each listener. */
export class Frequency {
  private lead = 0;
  private countedAt = -Infinity;
  private isBusy = false;

  /** Returns whether the lane is busy. @param adds false for an event that only lets the time pass. */
  count(adds: boolean, now: number): boolean {
    const pauseMs = now - this.countedAt;
    const gain = (adds ? Math.min(1, pauseMs / BURST_MS) : 0) - Math.min(pauseMs, MAX_PAUSE_MS) / BREAK_EVEN_MS;
    this.lead = pauseMs < IDLE_PEER_MS ? Math.max(0, Math.min(MAX_LEAD, this.lead + gain)) : 0;
    this.countedAt = now;
    this.isBusy = this.isBusy ? this.lead > 0 : this.lead >= BUSY_LEAD;
    return this.isBusy;
  }
}

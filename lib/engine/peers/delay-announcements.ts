/** A swamped node repeats its announcement at this interval, ms. */
const REPEAT_MS = 15_000;

/** It retracts the announcement once it has not been swamped for this long, ms. Near the limit, that changes often. */
const RETRACT_MS = 2_000;

/** Decides when a node tells all its peers how late it answers. That costs a datagram each, when CPU is short. */
export class DelayAnnouncements {
  private last = { seconds: 0, at: -Infinity };
  private swampedAt = -Infinity;

  /** Returns whether this delay is to be announced now, and if so records that. */
  takeTurn(seconds: number, now: number): boolean {
    if (seconds > 0) this.swampedAt = now;
    if (!this.isDue(seconds, now)) return false;
    this.last = { seconds, at: now };
    return true;
  }

  private isDue(seconds: number, now: number): boolean {
    const { last } = this;
    if (seconds === 0) return last.seconds > 0 && now - this.swampedAt >= RETRACT_MS;
    return seconds >= 2 * last.seconds || now - last.at >= REPEAT_MS;
  }
}

/** A swamped node repeats its announcement at this interval, ms. */
const REPEAT_MS = 15_000;

/** It announces a fall to a quarter once that has lasted this long, ms. Near the limit, the delay changes often. */
const FALL_MS = 2_000;

/** Decides when a node tells all its peers how late it answers. That costs a datagram each, when CPU is short. */
export class DelayAnnouncements {
  private last = { seconds: 0, at: -Infinity };
  /** When the delay was last over a quarter of the announced one. */
  private highAt = -Infinity;

  /** Returns whether this delay is to be announced now, and if so records that. */
  takeTurn(seconds: number, now: number): boolean {
    if (seconds > this.last.seconds / 4) this.highAt = now;
    if (!this.isDue(seconds, now)) return false;
    this.last = { seconds, at: now };
    this.highAt = now;
    return true;
  }

  private isDue(seconds: number, now: number): boolean {
    const { last } = this;
    if (last.seconds > 0 && now - this.highAt >= FALL_MS) return true;
    if (seconds === 0) return false;
    return seconds >= 2 * last.seconds || now - last.at >= REPEAT_MS;
  }
}

import type { Round } from './round.js';

/** The datagrams of several rounds. See `Round` for the counts. */
export class LossSample {
  sent = 0;
  missing = 0;
  settled = 0;
  lost = 0;
  ms = 0;
  private skippedMs = 0;
  private arrivedBytes = 0;

  /** The fraction that is missing, from 0 to 1. */
  get ratio(): number {
    return this.missing > 0 ? Math.min(1, this.missing / this.sent) : 0;
  }

  /** Bytes per ms in which the sender could send. */
  get arrivalRate(): number {
    return this.arrivedBytes / Math.max(1, this.ms - this.skippedMs);
  }

  add(round: Round): void {
    this.sent += round.sent;
    this.missing += round.missing;
    this.settled += round.settled;
    this.lost += round.lost;
    this.ms += round.ms;
    this.skippedMs += round.skippedMs;
    this.arrivedBytes += round.arrivalRate * round.ms;
  }

  /** The standard deviation of `ratio` on a path with this random loss. */
  deviationAt(loss: number): number {
    return Math.sqrt((loss * (1 - loss)) / this.sent);
  }

  clear(): void {
    this.sent = 0;
    this.missing = 0;
    this.settled = 0;
    this.lost = 0;
    this.ms = 0;
    this.skippedMs = 0;
    this.arrivedBytes = 0;
  }
}

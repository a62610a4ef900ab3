/** Weight of the past falls by a factor of e in this time, ms. */
const DECAY_MS = 2_000;

/** Work done and the time spent on it, with the recent past counting most. Idle time leaves their ratio as it is. */
export class RecentRate {
  busyMs = 0;
  done = 0;

  /** @param keptDone idle time does not decay the record below this much work. */
  constructor(private readonly keptDone = 0) {}

  /** Lets `elapsedMs` pass, and adds what happened in that time. */
  add(elapsedMs: number, busyMs: number, done: number): void {
    const floor = this.done > 0 ? Math.min(1, this.keptDone / this.done) : 0;
    const kept = Math.max(Math.exp(-elapsedMs / DECAY_MS), floor * Math.exp(-busyMs / DECAY_MS));
    this.busyMs = kept * this.busyMs + busyMs;
    this.done = Math.max(0, kept * this.done + done);
  }
}

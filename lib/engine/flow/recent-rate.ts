/** Weight of the past falls by a factor of e in this time, ms. */
const DECAY_MS = 2_000;

/** Work done and the time spent on it, with the recent past counting most. Idle time leaves their ratio as it is. */
export class RecentRate {
  busyMs = 0;
  done = 0;

  /** Lets `elapsedMs` pass, and adds what happened in that time. */
  add(elapsedMs: number, busyMs: number, done: number): void {
    const kept = Math.exp(-elapsedMs / DECAY_MS);
    this.busyMs = kept * this.busyMs + busyMs;
    this.done = Math.max(0, kept * this.done + done);
  }
}

/** Busy time per unit of work, ms. */
export function costOf({ busyMs, done }: Pick<RecentRate, 'busyMs' | 'done'>): number {
  return busyMs / Math.max(1, done);
}

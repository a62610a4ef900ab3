/** A clock and an event loop that move only when the test says so. */
export class ScriptedClock {
  /** Set it to stall the process: timers then fire late. */
  time = 100_000;
  private readonly timers = new Set<{ at: number; callback(): void }>();

  now() {
    return this.time;
  }

  schedule(at: number, callback: () => void) {
    const timer = { at, callback };
    this.timers.add(timer);
    return () => void this.timers.delete(timer);
  }

  /** When the timers are due, in order. */
  get deadlines() {
    return [...this.timers].map(({ at }) => at).sort((a, b) => a - b);
  }

  get isIdle() {
    return this.timers.size === 0;
  }

  pass(ms: number) {
    const end = this.time + ms;
    for (let timer = this.next; timer?.at <= end; timer = this.next) {
      this.timers.delete(timer);
      this.time = Math.max(this.time, timer.at);
      timer.callback();
    }
    this.time = Math.max(this.time, end);
  }

  private get next() {
    return this.timers.values().reduce((first, timer) => (first?.at <= timer.at ? first : timer), undefined);
  }
}

/** How long Docker waits by default before it kills a process, ms. */
const SHORTEST_STOP_MS = 10_000;

/** The time that the announcement and the hand-over of jobs get before a kill, ms. */
const LEAD_MS = 2_000;

/**
 * Calls back shortly before the platform may kill a process that shuts down. A platform counts from its signal, whereas
 * several steps of the shutdown have a grace period each.
 */
export class KillDeadline {
  private timer: NodeJS.Timeout | undefined;
  private isServing: () => boolean = () => false;

  constructor(
    private readonly gracePeriodMs: number,
    private readonly onNear: () => void,
  ) {}

  /** Does nothing while the time runs, or after the callback. */
  start(): void {
    const delayMs = Math.max(this.gracePeriodMs, SHORTEST_STOP_MS) - LEAD_MS;
    this.timer ??= setTimeout(() => this.expire(), delayMs).unref();
  }

  /** An application that goes on serving on purpose, as with Terminus's delay, has been given more time. */
  waiveWhile(isServing: () => boolean): void {
    this.isServing = isServing;
  }

  stop(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
  }

  private expire(): void {
    if (this.isServing()) this.stop();
    else this.onNear();
  }
}
